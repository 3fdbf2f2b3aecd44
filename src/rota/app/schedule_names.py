"""Finds the name under which a schedule is stored, in an app with tenants."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING

from msgspec.structs import replace

from rota.app.client_protocol import ClientProtocol
from rota.errors import ConfigError
from rota.model import NewJob, ScheduleKey
from rota.model.context_facts import SAVED_IN_PUBLIC
from rota.rules.options import check_name
from rota.rules.tenants import SCOPED, Tenant, named_tenant, scoped_name, tenant_of, with_tenant
from rota.stores.base import ExtendedStore
from rota.stores.fallback import extended

if TYPE_CHECKING:
    from rota.admin.schedules import Schedule, Selection

_PAGE = 1_000


def stored_name(client: ClientProtocol, task: str, name: str) -> str:
    """Return the stored name of the caller's schedule. In an app with tenants, this reads the store."""
    check_name("name", name)
    if not client.has_tenants() or client.app.eager:
        return name
    store = extended(client.store_in_transaction())
    if (tenant := client.tenant()) is not None:
        return _name_in_tenant(store, task, name, tenant, is_public=False)
    if name.startswith(SCOPED) or client.declared_schedule(task, name) is not None:
        return name
    return _name_in_public(store, task, name)


def scoped_schedule(client: ClientProtocol, name: str, job: NewJob) -> tuple[str, NewJob]:
    """Return the name and the job with which to save a schedule. The job's key is scoped at each run."""
    if not client.has_tenants() or client.app.eager:
        return name, job
    is_public = client.tenant() is None
    if is_public:
        job = replace(job, context=SAVED_IN_PUBLIC.add(job.context, True))
    if (tenant := client.tenant(named_tenant(job))) is None:
        return name, job
    name = _name_in_tenant(extended(client.store_in_transaction()), job.task, name, tenant, is_public=is_public)
    return name, replace(job, context=with_tenant(job.context, tenant))


def listed_in_public(
    client: ClientProtocol, wanted: Selection, read: Callable[[Selection], list[Schedule]], name: str | None
) -> list[Schedule]:
    """Return the public schema's listing, with the names under which it has saved schedules for tenants.

    Code that compares a listing with the names that it saves would otherwise delete them all. `name` is as the caller gave it.
    """
    if wanted.after is not None:
        with suppress(ConfigError):  # a listing never has a name that is ambiguous
            wanted = replace(wanted, after=(wanted.after[0], stored_name(client, *wanted.after)))
    if name is not None and name.startswith(SCOPED):
        return read(wanted)
    if name is None or wanted.task is not None:
        return _with_given_names(client, read(wanted))
    similar = read(replace(wanted, name=None, search=wanted.search or name, limit=None))
    return [each for each in _with_given_names(client, similar) if each.name == name][: wanted.limit]


def _name_in_tenant(store: ExtendedStore, task: str, name: str, tenant: Tenant, *, is_public: bool) -> str:
    """A schedule whose metadata names the tenant may have a name without a prefix, from 0.6.0 or from before `instrument`."""
    scoped = scoped_name(tenant, "name", name)
    found = store.stored_schedules(list({(task, name), (task, scoped)}))
    own = {each.state.name for each in found if tenant_of(each.job.context) == tenant}
    if name in own and (is_public or scoped not in own):
        return name
    return scoped


def _name_in_public(store: ExtendedStore, task: str, name: str) -> str:
    """Unless it has a schedule of that name itself, the public schema means the one that it has saved for a tenant."""
    if store.stored_schedules([(task, name)]):
        return name
    found = _saved_for_tenants(store, task, {name}).get(name, [name])
    if len(found) > 1:
        raise ConfigError(
            f"task {task} has a schedule named {name!r} for several tenants: make this call in the tenant's schema, or "
            f"pass a stored name, such as {found[0]!r}"
        )
    return found[0]


def _with_given_names(client: ClientProtocol, listed: list[Schedule]) -> list[Schedule]:
    """Drop the tenant's prefix wherever `stored_name` finds the same schedule without it."""
    store = extended(client.app.store)
    scoped = [each for each in listed if each.name.startswith(SCOPED)]
    given = {}
    for task in {each.task for each in scoped}:
        saved = _saved_for_tenants(store, task, {_without_prefix(each.name) for each in scoped if each.task == task})
        taken = set()
        keys = [(task, name) for name in saved]
        for at in range(0, len(keys), _PAGE):
            taken |= {each.state.name for each in store.stored_schedules(keys[at : at + _PAGE])}
        for name, stored in saved.items():
            if len(stored) == 1 and name not in taken and client.declared_schedule(task, name) is None:
                given[task, stored[0]] = name
    return [replace(each, name=given.get((each.task, each.name), each.name)) for each in listed]


def _saved_for_tenants(store: ExtendedStore, task: str, names: set[str]) -> dict[str, list[str]]:
    """Return the stored names of the schedules that the public schema has saved for tenants, by each of these names."""
    found: dict[str, list[str]] = {}
    for keys in _scoped_keys(store, task):
        for each in store.stored_schedules([key for key in keys if _without_prefix(key[1]) in names]):
            if SAVED_IN_PUBLIC.read(each.job.context) and tenant_of(each.job.context) is not None:
                found.setdefault(_without_prefix(each.state.name), []).append(each.state.name)
    return found


def _without_prefix(name: str) -> str:
    return name.split(":", 2)[-1]


def _scoped_keys(store: ExtendedStore, task: str) -> Iterator[list[ScheduleKey]]:
    """Yield pages of the keys of a task's schedules that have a tenant's prefix."""
    after = (task, SCOPED)
    while keys := [key for key in store.schedule_keys(_PAGE, after) if key[0] == task and key[1].startswith(SCOPED)]:
        yield keys
        after = keys[-1]
