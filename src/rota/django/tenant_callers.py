"""Finds the schema of django-tenants in which a call is made, and refuses a tenant's call before `instrument`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any
from weakref import WeakKeyDictionary

from django.conf import settings
from django.core.exceptions import SynchronousOnlyOperation

from rota._utils.loops import running_loop
from rota.app import Rota
from rota.django.job_state import caller_is_known
from rota.django.tenant_identity import tenant_connection, tenant_utils
from rota.errors import ConfigError
from rota.rules.tenants import TENANT
from rota.tasks.current_job import running_job

job_connections: WeakKeyDictionary[Any, str | None] = WeakKeyDictionary()
"""The connections that were set up for a running job or hook, each with the job's schema if that tenant is gone."""


def refuse_tenants(app: Rota) -> None:
    """Make the app refuse every call of a tenant until `instrument`. Django's apps may still be loading.

    Rota does not call `instrument` itself, because that would hide a project's older jobs and keys from its tenants.
    """
    if app._core.hooks.tenant is None and any(name.partition(".")[0] == "django_tenants" for name in settings.INSTALLED_APPS):
        app._core.hooks.reach = _refuse


def _refuse() -> None:
    if (schema := callers_schema()) is not None:
        raise ConfigError(
            f"this call is made in the tenant {schema!r}, but Rota does not keep tenants apart yet: call "
            "rota.django.tenants.instrument() in a tasks module, and run migrate, which lists the older jobs, keys and "
            'schedules that have no tenant. Make a call for the public schema inside schema_context("public"), '
            "which async code must enter inside sync_to_async"
        )


def active_schema() -> str | None:
    schema: str = tenant_connection().schema_name
    return None if schema == tenant_utils().get_public_schema_name() else schema


def callers_schema() -> str | None:
    """The tenant of async code is set in the thread of its queries, which a blocking call on the event loop cannot ask."""
    schema = active_schema()
    if schema is not None:
        if job_connections.get(tenant_connection()) == schema:  # the job would fail too, and call the same hook
            raise ConfigError(f'the tenant {schema!r} no longer exists: make this call inside schema_context("public")')
        return schema
    is_on_loop = running_loop() is not None
    if (job := running_job()) is not None:
        has_left_tenant = not is_on_loop and (tenant_connection() in job_connections or caller_is_known.get())
        return None if has_left_tenant else schema_in(job.metadata)
    if not is_on_loop:
        return None
    if not caller_is_known.get():
        raise SynchronousOnlyOperation(
            "This call cannot see its tenant from an event loop: await the async method, such as aenqueue, or use "
            "sync_to_async. Start a coroutine with async_to_sync, not with asyncio.run."
        )
    return None


def schema_in(metadata: Mapping[str, str]) -> str | None:
    schema = metadata.get(TENANT)
    return None if schema == tenant_utils().get_public_schema_name() else schema


def can_see_tenant() -> bool:
    try:
        callers_schema()
    except (ConfigError, SynchronousOnlyOperation):
        return False
    return True
