"""Finds the names that Rota may use in a project, and where the project has mounted the dashboard and the admin."""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

from django.apps import AppConfig, apps
from django.conf import settings
from django.core.management import find_commands
from django.urls import NoReverseMatch, get_resolver, get_urlconf, reverse
from django.utils.module_loading import import_string


def free_label() -> str:
    """Return "rota", or "rota_tasks" if another app has that label. Called while Django creates the app configs.

    Of the apps that Django has not reached yet, only those with "rota" in their path are imported early.
    """
    alike = [entry for entry in settings.INSTALLED_APPS if "rota" in entry.split(".")[1:] and not _is_ours(entry)]
    configs = (*apps.app_configs.values(), *map(AppConfig.create, alike))
    return "rota_tasks" if any(config.label == "rota" and config.name != "rota.django" for config in configs) else "rota"


def _is_ours(entry: str) -> bool:
    """Return whether the entry is a project's subclass of Rota's app config."""
    with suppress(ImportError):
        return getattr(import_string(entry), "name", None) == "rota.django"
    return False


def app_label() -> str:
    """Return the label of Rota's app."""
    config = apps.get_containing_app_config(__name__)
    return "rota" if config is None else str(config.label)


def dashboard_url() -> str | None:
    """Return the dashboard's URL in whichever namespace it is mounted, or `None`."""
    for prefix, resolver in _namespaces(get_resolver(get_urlconf())):
        if any(getattr(view, "__module__", None) == "rota.django.views" for view in _views(resolver)):
            with suppress(NoReverseMatch):
                return str(reverse(f"{prefix}dashboard"))
    return None


def admin_sites() -> list[Any]:
    """Return the admin sites that are mounted."""
    resolvers = (resolver for _, resolver in _namespaces(get_resolver(get_urlconf())) if resolver.app_name == "admin")
    return list(dict.fromkeys(view.admin_site for each in resolvers for view in _views(each) if hasattr(view, "admin_site")))


def _namespaces(resolver: Any, prefix: str = "") -> Iterator[tuple[str, Any]]:
    yield prefix, resolver
    for name, (_, child) in resolver.namespace_dict.items():
        yield from _namespaces(child, f"{prefix}{name}:")


def _views(resolver: Any) -> list[Any]:
    return [view for view in resolver.reverse_dict if callable(view)]


def program(alias: str) -> str:
    """Return how Rota's command line is started for an alias of the `TASKS` setting."""
    is_taken = next(apps_with_own_command(), None) is not None
    backend = "" if alias == "default" else f" --backend {shlex.quote(alias)}"
    return f"python manage.py {'rota_tasks' if is_taken else 'rota'}{backend}"


def apps_with_own_command() -> Iterator[str]:
    """Yield the names of the project's apps that have a management command named `rota`."""
    for config in apps.get_app_configs():
        if config.name != "rota.django" and "rota" in find_commands(str(Path(config.path, "management"))):
            yield config.name
