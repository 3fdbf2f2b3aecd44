"""django-tenants: runs each job in the tenant that enqueued it, and keeps tenants apart."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from importlib import import_module
from typing import Any
from weakref import WeakKeyDictionary

from django.apps import apps
from django.core.exceptions import PermissionDenied, SynchronousOnlyOperation
from django.db import DatabaseError, connections

from rota._utils.loops import running_loop
from rota.django.aliases import get_app, rota_aliases
from rota.django.job_state import active_tenants, caller_is_known, has_tenants, public_tenant
from rota.django.surroundings import surroundings_of
from rota.errors import ConfigError
from rota.model.control import Abandon
from rota.rules.tenants import TENANT
from rota.tasks.current_job import CurrentJob, running_job

__all__ = ["instrument"]

_job_connections: WeakKeyDictionary[Any, str | None] = WeakKeyDictionary()
"""The connections that were set up for a running job or hook, each with the job's schema if that tenant is gone."""


def instrument() -> None:
    """Run each job in the tenant that enqueued it, on every alias. Call it at the top level of a `tasks` module.

    Each tenant gets its own keys, sequences and schedule names. The dashboard is refused outside the public schema.
    Raises `ConfigError` if django-tenants is not an installed app.
    """
    if not apps.is_installed("django_tenants"):
        raise ConfigError("rota.django.tenants.instrument needs django-tenants: add django_tenants to INSTALLED_APPS")
    for app in map(get_app, {"default", *rota_aliases()}):
        if app._hooks.tenant is None:
            app._hooks.scope_to(_callers_schema)
            surroundings_of(app).add(_in_tenant)


def is_instrumented(alias: str) -> bool:
    """Return whether the project calls `instrument`. Imports its task modules."""
    app = get_app(alias)
    app._packages.load()
    return app._hooks.tenant is not None


def is_tenant_refused() -> bool:
    """Return whether this request is a tenant's, and so must not see the jobs."""
    return apps.is_installed("django_tenants") and _schema() is not None and is_instrumented("default")


def refuse_tenant() -> None:
    if is_tenant_refused():
        raise PermissionDenied("The dashboard shows the jobs of all tenants: open it on the domain of the public schema.")


def immediate_schema(metadata: Mapping[str, str]) -> str | None:
    """Return the schema in which a worker would run this caller's job, or `None` if Rota would select none."""
    if not has_tenants() or not is_instrumented("default"):
        return None
    return _callers_schema() or _schema_in(metadata)


@contextmanager
def immediate_tenant(schema: str | None) -> Iterator[None]:
    """Run a task of `ImmediateBackend` in this schema, or else in the caller's. Restore the caller's afterwards."""
    callers = active_tenants()
    with public_tenant():
        for alias, tenant in callers.items():
            connections[alias].set_tenant(*tenant)
        if schema is not None and running_loop() is None:  # Django allows no query on an event loop
            _connection().set_tenant(_load_tenant(schema))
        yield


@contextmanager
def _in_tenant(job: CurrentJob, is_hook: bool) -> Iterator[None]:
    connection = _connection()
    missing = None
    if schema := _schema_in(job.metadata):
        try:
            connection.set_tenant(_load_tenant(schema))
        except (Abandon, DatabaseError) as error:
            if not is_hook:
                raise
            connection.set_schema(schema, include_public=False)  # the hook may report this very failure
            if isinstance(error, Abandon):
                missing = schema
    is_nested = connection in _job_connections
    _job_connections[connection] = missing
    try:
        yield
    finally:
        if not is_nested:
            del _job_connections[connection]


def _load_tenant(schema: str) -> Any:
    tenants = _utils().get_tenant_model()._base_manager.using(_utils().get_tenant_database_alias())
    tenant = tenants.filter(schema_name=schema).first()
    if tenant is None or not _utils().schema_exists(schema):  # Postgres would skip a missing schema, and use the public one
        raise Abandon(f"the tenant {schema!r} no longer exists")
    return tenant


def _connection() -> Any:
    return connections[_utils().get_tenant_database_alias()]


def _schema() -> str | None:
    schema: str = _connection().schema_name
    return None if schema == _utils().get_public_schema_name() else schema


def _callers_schema() -> str | None:
    """The tenant of async code is set in the thread of its queries, which a blocking call on the event loop cannot ask."""
    schema = _schema()
    if schema is not None:
        if _job_connections.get(_connection()) == schema:  # the job would fail too, and call the same hook
            raise ConfigError(f'the tenant {schema!r} no longer exists: make this call inside schema_context("public")')
        return schema
    is_on_loop = running_loop() is not None
    if (job := running_job()) is not None:
        has_left_tenant = not is_on_loop and (_connection() in _job_connections or caller_is_known.get())
        return None if has_left_tenant else _schema_in(job.metadata)
    if not is_on_loop:
        return None
    if not caller_is_known.get():
        raise SynchronousOnlyOperation(
            "This call cannot see its tenant from an event loop: await the async method, such as aenqueue, or use "
            "sync_to_async. Start a coroutine with async_to_sync, not with asyncio.run."
        )
    return None


def _schema_in(metadata: Mapping[str, str]) -> str | None:
    schema = metadata.get(TENANT)
    return None if schema == _utils().get_public_schema_name() else schema


def _utils() -> Any:
    """Not a `LazyModule`, which every worker would import: django-tenants is optional."""
    return import_module("django_tenants.utils")
