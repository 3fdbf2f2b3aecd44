"""Calls decoders, validators and key functions in a job's schema, from code that runs outside the job."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from contextvars import copy_context
from functools import partial
from typing import Any, TypeVar

from asgiref.sync import sync_to_async
from django.core.exceptions import SynchronousOnlyOperation
from django.db import connections
from django.utils.functional import SimpleLazyObject

from rota._utils.loops import running_loop
from rota.django.connections import own_thread
from rota.django.job_state import SessionWatcher
from rota.django.tenant_callers import callers_schema, can_see_tenant
from rota.django.tenant_identity import Identities, load_tenant, tenant_connection, tenant_utils
from rota.django.transactions import in_transaction
from rota.rules.tenants import tenant_of

T = TypeVar("T")


class SchemaScopes:
    """Implements `rota.tasks.hooks.surroundings.TenantScopes`."""

    def __init__(self, identities: Identities) -> None:
        self._identities = identities

    def as_job(self, task: str, context: str | None, call: Callable[[], T]) -> T:
        return _from_any_thread(self._in_jobs_schema(task, context, call))

    async def aas_job(self, task: str, context: str | None, call: Callable[[], T]) -> T:
        in_schema = self._in_jobs_schema(task, context, call)
        try:
            return in_schema()
        except Exception as error:
            if not _has_queried_on_loop(error):
                raise
        async with own_thread(SessionWatcher.current()):
            return await sync_to_async(in_schema)()

    def by_name(self, context: str | None, call: Callable[[], T]) -> T:
        return _as_present_tenant(_schema_of(context), call)

    def as_caller(self, named: str | None, call: Callable[[], T]) -> T:
        if not can_see_tenant():
            return call()
        return _as_present_tenant(callers_schema() or named or _public(), call)

    def _in_jobs_schema(self, task: str, context: str | None, call: Callable[[], T]) -> Callable[[], T]:
        return partial(_in_schema, _schema_of(context), partial(self._identities.owner_of, task, context), call)


class _LazyTenant(SimpleLazyObject):  # type: ignore[misc]
    """A tenant that is loaded when its fields or its tables are first read. Most decoders read neither."""

    def __init__(self, schema: str, load: Callable[[], Any]) -> None:
        super().__init__(load)
        self.__dict__["schema_name"] = schema  # assigning an attribute would load the tenant


def _as_present_tenant(schema: str, call: Callable[[], T]) -> T:
    return _from_any_thread(partial(_in_schema, schema, partial(load_tenant, schema), call))


def _in_schema(schema: str, load: Callable[[], Any], call: Callable[[], T]) -> T:
    """Make the call in this schema. `load` returns its tenant, or raises if that is gone."""
    connection = tenant_connection()
    with _released(connection):
        if connection.schema_name == schema:
            return call()
        before = connection.tenant, connection.include_public_schema
        # Tenants are set in a copy of the context, because a project's EXTRA_SET_TENANT_METHOD may set variables.
        try:
            if schema == _public():
                copy_context().run(connection.set_schema_to_public)
                return call()
            with _lazily_loaded(connection, schema, load) as tenant:
                return copy_context().run(_call_in_tenant, connection, tenant, call)
        finally:
            copy_context().run(connection.set_tenant, *before)


def _call_in_tenant(connection: Any, tenant: Any, call: Callable[[], T]) -> T:
    connection.set_tenant(tenant)
    return call()


@contextmanager
def _lazily_loaded(connection: Any, schema: str, load: Callable[[], Any]) -> Iterator[Any]:
    """Yield the tenant, and load it before the first query. Postgres would skip a missing schema, and use the public one."""
    is_loading = False

    def guarded_load() -> Any:
        nonlocal is_loading
        is_loading = True
        try:
            return load()
        finally:
            is_loading = False

    def before_query(execute: Callable[..., object], *arguments: object) -> object:
        if not (is_loading or getattr(connection, "_setting_search_path", False)):
            _ = tenant.pk
        return execute(*arguments)

    tenant = _LazyTenant(schema, guarded_load)
    with connection.execute_wrapper(before_query):
        yield tenant


@contextmanager
def _released(connection: Any) -> Iterator[None]:
    """Treat a connection that the block opens or breaks as the end of a request would. Rota's threads serve no requests."""
    was_open = connection.connection is not None
    try:
        yield
    finally:
        is_ours = connection.connection is not None and (connection.errors_occurred or not was_open)
        if is_ours and not in_transaction(connection):
            connection.close_if_unusable_or_obsolete()


def _from_any_thread(call: Callable[[], T]) -> T:
    """Make the call. If it tries to query on an event loop, which Django forbids, repeat it in a thread and wait for that."""
    try:
        return call()
    except Exception as error:
        if running_loop() is None or not _has_queried_on_loop(error):
            raise

    def call_and_disconnect() -> T:
        try:
            return call()
        finally:
            connections.close_all()

    with ThreadPoolExecutor(1) as executor:
        return executor.submit(copy_context().run, call_and_disconnect).result()


def _has_queried_on_loop(error: BaseException | None) -> bool:
    seen: set[int] = set()
    while error is not None and id(error) not in seen:
        if isinstance(error, SynchronousOnlyOperation):
            return True
        seen.add(id(error))
        error = error.__cause__ or error.__context__
    return False


def _schema_of(context: str | None) -> str:
    tenant = tenant_of(context)
    return _public() if tenant is None else tenant.name


def _public() -> str:
    name: str = tenant_utils().get_public_schema_name()
    return name
