"""django-tenants: runs each job in the tenant that enqueued it, and keeps tenants apart."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import cache, partial
from typing import Any
from weakref import WeakKeyDictionary

from django.apps import apps
from django.core.exceptions import PermissionDenied, SynchronousOnlyOperation
from django.db import DatabaseError, connections

from rota._utils.loops import running_loop
from rota.django.aliases import get_app, rota_aliases
from rota.django.job_state import active_tenants, caller_is_known, has_tenants, public_tenant
from rota.django.surroundings import surroundings_of
from rota.django.tenant_identity import Identities, Replaced, current_ids, load_tenant, tenant_connection, tenant_utils
from rota.errors import ConfigError, StoreError
from rota.model import JobRow
from rota.model.control import Abandon
from rota.rules.options import check_flag
from rota.rules.tenants import TENANT, Reach, Tenant
from rota.tasks.current_job import CurrentJob, running_job

__all__ = ["instrument"]

log = logging.getLogger("rota")

_NO_SCHEMA = "rota_deleted_tenant"
_job_connections: WeakKeyDictionary[Any, str | None] = WeakKeyDictionary()
"""The connections that were set up for a running job or hook, each with the job's schema if that tenant is gone."""


def instrument(*, confine: bool = False) -> None:
    """Run each job in the tenant that enqueued it, on every alias. Call it at the top level of a `tasks` module.

    Each tenant gets its own keys, sequences and schedule names. The dashboard is refused outside the public schema.

    With `confine`, code in a tenant can read and change only that tenant's jobs, and calls that cover the whole store raise
    `ConfigError`. Without it, they reach all jobs, and the first sync call that does so logs a warning. A later call without
    `confine` does not undo it.

    Raises `ConfigError` if django-tenants is not an installed app.
    """
    if not apps.is_installed("django_tenants"):
        raise ConfigError("rota.django.tenants.instrument needs django-tenants: add django_tenants to INSTALLED_APPS")
    check_flag("confine", confine)
    for app in map(get_app, {"default", *rota_aliases()}):
        if app._hooks.tenant is None:
            identities = Identities(app)
            app._hooks.scope_to(partial(_resolve, identities))
            surroundings_of(app).identify = identities.identify
            surroundings_of(app).add(partial(_in_tenant, identities))
            app._hooks.can_see_tenant = _can_see_tenant
            app._hooks.reach = _Unconfined().reach
            app._hooks.existing_tenants = identities.existing
        if confine:
            app._hooks.confines = True
            app._hooks.reach = partial(_confined, app._client.tenant)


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
    callers = _callers_schema()
    _check_same(callers, metadata.get(TENANT) or None)
    return callers or _schema_in(metadata)


@contextmanager
def immediate_tenant(schema: str | None) -> Iterator[None]:
    """Run a task of `ImmediateBackend` in this schema, or else in the caller's. Restore the caller's afterwards."""
    callers = active_tenants()
    with public_tenant():
        for alias, tenant in callers.items():
            connections[alias].set_tenant(*tenant)
        if schema is not None and running_loop() is None:  # Django allows no query on an event loop
            tenant_connection().set_tenant(load_tenant(schema))
        yield


def _resolve(identities: Identities, named: str | None) -> Tenant | None:
    """Return the tenant of a write or a lookup: the caller's, or else the one that the call names."""
    callers = _callers_schema()
    _check_same(callers, named)
    if callers is None:
        return None if named is None else identities.identify(named, None)
    job = running_job()
    if job is not None and _schema() is None:  # this thread or event loop has no connection of the job
        return identities.of_job(job, callers)
    return identities.identify(callers, tenant_connection().tenant)


def _can_see_tenant() -> bool:
    try:
        _callers_schema()
    except (ConfigError, SynchronousOnlyOperation):
        return False
    return True


def _confined(callers_tenant: Callable[[], Tenant | None]) -> Reach | None:
    tenant = callers_tenant()
    return None if tenant is None else Reach(tenant)


class _Unconfined:
    """Lets a tenant reach all jobs, and warns of the first that is not its own. It adds no query and no error to a call."""

    def __init__(self) -> None:
        self._has_warned = False

    def reach(self) -> Reach | None:
        with suppress(ConfigError, SynchronousOnlyOperation):
            if not self._has_warned and (schema := _callers_schema()) is not None:
                return Reach(Tenant(schema), partial(self._warn, schema))
        return None

    def _warn(self, schema: str, job: JobRow) -> None:
        if not self._has_warned:
            self._has_warned = True
            log.warning(
                "a call in the tenant %r reached job %s, which is not that tenant's: call tenants.instrument(confine=True), "
                'and make the calls that must span tenants inside schema_context("public")',
                schema,
                job.id,
            )


def _check_same(callers: str | None, named: str | None) -> None:
    """Raise if the call asks for another tenant. Metadata that is only a label, or a copy of the running job's, does not."""
    if callers is None or named is None or named == callers:
        return
    job = running_job()
    is_copied = job is not None and job.metadata.get(TENANT) == named
    if not is_copied and (named == tenant_utils().get_public_schema_name() or current_ids([named])):
        raise ConfigError(
            f"this call is made in the tenant {callers!r}, but its metadata names the tenant {named!r}: make it inside "
            f"schema_context({named!r}), or remove that metadata"
        )
    _warn_of_replaced_metadata()


@cache
def _warn_of_replaced_metadata() -> None:
    log.warning('a call in a tenant has another value as its metadata "tenant", which Rota replaces: remove or rename it')


@contextmanager
def _in_tenant(identities: Identities, job: CurrentJob, is_hook: bool) -> Iterator[None]:
    connection = tenant_connection()
    missing = None
    if schema := _schema_in(job.metadata):
        try:
            connection.set_tenant(identities.owner_of(job, schema))
        except Replaced as error:
            if not is_hook:
                raise Abandon(str(error)) from None
            missing = _NO_SCHEMA  # the hook must not reach the later tenant of that name
            connection.set_schema(missing, include_public=False)
        except (Abandon, DatabaseError, StoreError) as error:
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


def _schema() -> str | None:
    schema: str = tenant_connection().schema_name
    return None if schema == tenant_utils().get_public_schema_name() else schema


def _callers_schema() -> str | None:
    """The tenant of async code is set in the thread of its queries, which a blocking call on the event loop cannot ask."""
    schema = _schema()
    if schema is not None:
        if _job_connections.get(tenant_connection()) == schema:  # the job would fail too, and call the same hook
            raise ConfigError(f'the tenant {schema!r} no longer exists: make this call inside schema_context("public")')
        return schema
    is_on_loop = running_loop() is not None
    if (job := running_job()) is not None:
        has_left_tenant = not is_on_loop and (tenant_connection() in _job_connections or caller_is_known.get())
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
    return None if schema == tenant_utils().get_public_schema_name() else schema
