"""Warns when a project uses the backend without `rota.django` in `INSTALLED_APPS`."""

from __future__ import annotations

import logging
from functools import cache
from typing import Any

from django.apps import apps
from django.conf import settings
from django.core import checks

log = logging.getLogger("rota")


def check_installed(alias: str) -> list[Any]:
    """Return a warning if the app is not installed. Django must have loaded its app configs."""
    if apps.is_installed("rota.django"):
        return []
    return [
        checks.Warning(
            f"TASKS[{alias!r}] uses Rota, but 'rota.django' is not in INSTALLED_APPS. Tasks are enqueued, but there is no "
            "`manage.py rota` to start a worker, `manage.py migrate` does not create or upgrade Rota's tables, "
            "and Rota's settings are not checked.",
            hint="Add 'rota.django' to INSTALLED_APPS, then run `manage.py migrate`.",
            id="rota.W003",
        )
    ]


@cache
def log_if_not_installed(alias: str) -> None:
    """Log the warning once for each alias.

    Django may never call a backend's `check`: the backport must be an installed app for that, and `django.tasks` must be
    imported before the checks start.
    """
    for warning in check_installed(alias):
        if warning.id not in settings.SILENCED_SYSTEM_CHECKS:
            log.warning("(%s) %s %s", warning.id, warning.msg, warning.hint)
