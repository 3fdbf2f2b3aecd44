"""Keeps a job from inheriting or leaving state: the language, the time zone, the tenant and database session settings."""

from __future__ import annotations

import re
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from contextvars import ContextVar, copy_context
from types import MappingProxyType
from typing import Any

from django.conf import settings
from django.db import connections
from django.db.backends.signals import connection_created
from django.dispatch import receiver
from django.utils import timezone, translation

from rota.rules.tenants import Tenant

Tenants = dict[str, tuple[Any, bool]]
"""The arguments of `set_tenant`, by database alias."""

_changes_session = re.compile(
    r"(?:^|;)\s*set\s+(?!local\b|transaction\b|constraints\b)|\bset_config\s*\((?![^()]*,\s*true\s*\))", re.IGNORECASE
).search
_watcher: ContextVar[SessionWatcher | None] = ContextVar("rota_session_watcher", default=None)
caller_is_known: ContextVar[bool] = ContextVar("rota_caller_is_known", default=False)
"""Set while the connections have the caller's tenant. On an event loop, they are otherwise not those of the request."""
identified: ContextVar[Mapping[str, Tenant]] = ContextVar("rota_identified_tenants", default=MappingProxyType({}))
"""The tenants that were looked up for this call in the caller's own thread, by name."""


@contextmanager
def default_locale() -> Iterator[None]:
    """Use the language and time zone of the settings, as a worker does, whatever the caller has activated."""
    language = translation.get_language()
    zone = timezone.get_current_timezone()
    has_zone = zone is not timezone.get_default_timezone()
    if language != settings.LANGUAGE_CODE:  # each of these calls costs a twentieth of an empty task
        translation.deactivate()
    if has_zone:
        timezone.deactivate()
    try:
        yield
    finally:
        timezone.activate(zone) if has_zone else timezone.deactivate()
        if language is None:
            translation.deactivate_all()
        elif language != translation.get_language():
            translation.activate(language)


@contextmanager
def public_tenant() -> Iterator[None]:
    """Start in the public schema of django-tenants, which keeps the tenant on the connection. Restore the tenant afterwards."""
    # In a copy of the context, because a project's EXTRA_SET_TENANT_METHOD may set variables that the job has restored.
    before = {each: (each.tenant, each.include_public_schema) for each in _with_tenants()}
    for connection in before:
        copy_context().run(connection.set_schema_to_public)
    try:
        yield
    finally:
        for connection in _with_tenants():
            if connection in before:
                copy_context().run(connection.set_tenant, *before[connection])
            else:
                copy_context().run(connection.set_schema_to_public)


def has_tenants() -> bool:
    """Return whether the project uses django-tenants."""
    return "django_tenants" in sys.modules and hasattr(settings, "TENANT_MODEL")


def active_tenants() -> Tenants:
    """Return the tenants of this thread's connections that are not in the public schema."""
    public = getattr(settings, "PUBLIC_SCHEMA_NAME", "public")
    return {each.alias: (each.tenant, each.include_public_schema) for each in _with_tenants() if each.schema_name != public}


class CallerState:
    """The current language and time zone, and these tenants. Django shows none of them to another thread."""

    def __init__(self, tenants: Tenants, *, is_known: bool, identities: Mapping[str, Tenant]) -> None:
        self._tenants = tenants
        self._identities = identities
        self._is_known = is_known
        self._language = translation.get_language()
        self._zone = timezone.get_current_timezone()

    @contextmanager
    def applied(self) -> Iterator[None]:
        with ExitStack() as stack:
            stack.callback(caller_is_known.reset, caller_is_known.set(self._is_known))
            stack.callback(identified.reset, identified.set(self._identities))
            if self._language != translation.get_language():
                stack.enter_context(translation.override(self._language))
            if self._zone is not timezone.get_current_timezone():
                stack.enter_context(timezone.override(self._zone))
            if self._tenants:
                stack.enter_context(public_tenant())
            for alias, tenant in self._tenants.items():
                copy_context().run(connections[alias].set_tenant, *tenant)
            yield


def _with_tenants() -> list[Any]:
    return [each for each in connections.all(initialized_only=True) if hasattr(each, "set_schema_to_public")]


class SessionWatcher:
    """Notes the connections on which a job changes a session setting, such as the tenant for row-level security."""

    def __init__(self) -> None:
        self.changed: set[Any] = set()
        self._watched: list[Any] = []

    @staticmethod
    def current() -> SessionWatcher:
        """Return the watcher of the running task or hook."""
        return _watcher.get() or SessionWatcher()

    def __enter__(self) -> SessionWatcher:
        self._outer = _watcher.get()
        _watcher.set(self)
        return self

    def __exit__(self, *_: object) -> None:
        _watcher.set(self._outer)
        for connection in self._watched:
            connection.execute_wrappers[:] = [each for each in connection.execute_wrappers if each is not self]

    def watch(self, connection: Any) -> None:
        if connection.vendor != "sqlite" and connection not in self._watched:
            self._watched.append(connection)
            connection.execute_wrappers.insert(0, self)  # Django removes the last one when its block ends

    def __call__(self, execute: Callable[..., object], sql: object, params: object, many: bool, context: Any) -> object:
        connection = context["connection"]
        # django-tenants sets its search path again for the next job.
        if _changes_session(str(sql)) and not getattr(connection, "_setting_search_path", False):
            self.changed.add(connection)
        return execute(sql, params, many, context)


@receiver(connection_created)  # type: ignore[untyped-decorator]
def _watch_new_connection(connection: Any, **_: Any) -> None:
    if (watcher := _watcher.get()) is not None:
        watcher.watch(connection)
