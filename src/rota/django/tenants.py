"""django-tenants: runs each job in the tenant that enqueued it, and keeps tenants apart."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from django.apps import apps
from django.core.exceptions import PermissionDenied, SynchronousOnlyOperation
from django.db import DatabaseError, connections

from rota._utils.lazy_modules import LazyModule
from rota._utils.loops import running_loop
from rota.django.aliases import get_app, rota_aliases
from rota.django.job_state import active_tenants, caller_is_known, has_tenants, public_tenant
from rota.django.surroundings import surroundings_of
from rota.errors import ConfigError
from rota.model.control import Abandon
from rota.rules.tenants import TENANT
from rota.tasks.current_job import CurrentJob, running_job

__all__ = ["instrument"]

_utils: Any = LazyModule("django_tenants.utils")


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
    if schema := _schema_in(job.metadata):
        try:
            _connection().set_tenant(_load_tenant(schema))
        except (Abandon, DatabaseError):
            if not is_hook:
                raise
            _connection().set_schema(schema, include_public=False)  # the hook may report this very failure
    yield


def _load_tenant(schema: str) -> Any:
    tenants = _utils.get_tenant_model()._base_manager.using(_utils.get_tenant_database_alias())
    tenant = tenants.filter(schema_name=schema).first()
    if tenant is None or not _utils.schema_exists(schema):  # Postgres would skip a missing schema, and use the public one
        raise Abandon(f"the tenant {schema!r} no longer exists")
    return tenant


def _connection() -> Any:
    return connections[_utils.get_tenant_database_alias()]


def _schema() -> str | None:
    schema: str = _connection().schema_name
    return None if schema == _utils.get_public_schema_name() else schema


def _callers_schema() -> str | None:
    """The tenant of async code is set in the thread of its queries, which a blocking call on the event loop cannot ask."""
    schema = _schema()
    if schema is not None or running_loop() is None:
        return schema
    if (job := running_job()) is not None:
        return _schema_in(job.metadata)
    if not caller_is_known.get():
        raise SynchronousOnlyOperation(
            "This call cannot see its tenant from an event loop: await the async method, such as aenqueue, or use "
            "sync_to_async. Start a coroutine with async_to_sync, not with asyncio.run."
        )
    return None


def _schema_in(metadata: Mapping[str, str]) -> str | None:
    schema = metadata.get(TENANT)
    return None if schema == _utils.get_public_schema_name() else schema
