"""Marks a job as a tenant's, and keeps the tenant's keys, sequences and schedule names apart from those of others."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from rota._utils.lazy_modules import LazyModule
from rota.model import NewJob
from rota.model.batches import BATCH_PREFIX, in_subgroup
from rota.model.context_facts import METADATA
from rota.rules.options import NAME_LIMIT, check_name

if TYPE_CHECKING:
    import hashlib
else:
    hashlib = LazyModule("hashlib")

TENANT = "tenant"
"""The name of the tenant in a job's metadata."""


def prefix_of(tenant: str | None) -> str:
    """Return how the tenant's names begin. No tenant's prefix begins with another's."""
    if tenant is None:
        return ""
    escaped = tenant.replace("%", "%25").replace(":", "%3A")
    return f"rota.tenant:{escaped}:"


def scoped_name(tenant: str | None, kind: str, name: str) -> str:
    """Return a name as it is stored. The tenant's stored names stay, so that a job's `key` can be passed back.

    >>> scoped_name("acme", "key", "order:1")
    'rota.tenant:acme:order:1'
    """
    prefix = prefix_of(tenant)
    if tenant is None or check_name(kind, name).startswith(prefix):
        return name
    if len(prefix + name) > NAME_LIMIT:
        return prefix + hashlib.sha256(name.encode()).hexdigest()
    return prefix + name


def tenant_of(job: NewJob) -> str | None:
    return (METADATA.read(job.context) or {}).get(TENANT)


def with_tenant(context: str | None, tenant: str) -> str:
    """Return a job's context with the tenant in its metadata."""
    if context is not None and (metadata := METADATA.read(context)):
        return METADATA.replace(context, metadata | {TENANT: tenant})
    return METADATA.add(context, {TENANT: tenant})


def scoped_job(tenant: str, job: NewJob) -> NewJob:
    """Return a job that shares no key, sequence or batch with another tenant's."""
    context = with_tenant(job.context, tenant)
    if context.startswith(BATCH_PREFIX):
        context = in_subgroup(context, tenant)
    key = job.key and scoped_name(tenant, "key", job.key)
    sequence = job.sequence and scoped_name(tenant, "sequence", job.sequence)
    return replace(job, context=context, key=key, sequence=sequence)
