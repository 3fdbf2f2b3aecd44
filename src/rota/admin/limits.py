"""Listing limits and their jobs, and overriding their sizes, for any store."""

from __future__ import annotations

from collections.abc import Mapping

from rota._utils.clock import Micros
from rota.codec.values import brief
from rota.errors import ConfigError
from rota.model import LimitRow, State
from rota.model.queries import LimitJobs
from rota.rules.limit_sizes import Rate, Size, read_concurrency, read_size
from rota.rules.limit_status import LimitStatus, limit_status
from rota.rules.limits import Declared
from rota.rules.options import check_name
from rota.stores.base import Store
from rota.stores.fallback import extended
from rota.tasks.limits import LimitRegistry

_MAX_JOBS = 1_000


def list_limits(
    store: Store, registry: LimitRegistry | None, now: Micros | None, costs: Mapping[str, int] | None = None
) -> list[LimitStatus]:
    """Return every stored partition and every declared or overridden limit, ordered by name, the fullest partition first.

    With `costs`, by limit name, each status is that for a job with those costs.
    """
    declared: Mapping[str, Declared] = {} if registry is None else registry.declared()
    overrides = store.overrides()
    known = store.rooms()
    known += [LimitRow(name, "", 0, 0) for name in sorted({*declared, *overrides}.difference(row.name for row in known))]
    current = store.vitals().now if now is None else now
    return [
        limit_status(
            row,
            [] if registry is None else registry.tasks_of(row.name),
            declared[row.name].size if row.name in declared else None,
            overrides.get(row.name),
            current,
            None if costs is None else costs.get(row.name, 1),
        )
        for row in sorted(known, key=lambda row: (row.name, -row.held, -row.running, row.key))
    ]


def limit_jobs(store: Store, name: str, key: str = "", limit: int = 20) -> LimitJobs:
    """Return up to `limit` jobs that hold the permits of a limit partition, and the first `limit` jobs that it holds.

    `key` is empty if the limit has no key. Raises `NotSupported` if the store cannot list them.

    >>> from rota import Rota
    >>> with Rota("memory://") as app:
    ...     limit_jobs(app.store, "partner")
    LimitJobs(running=[], held=[])
    """
    check_name("limit", name)
    if not isinstance(key, str) or "\0" in key or key.encode(errors="ignore").decode() != key:
        raise ConfigError(f"key={brief(key)}: pass the key of a partition, as `rota limits` lists it")
    if isinstance(limit, bool) or not isinstance(limit, int) or not 1 <= limit <= _MAX_JOBS:
        raise ConfigError(f"limit={brief(limit)}: pass a whole number from 1 to {_MAX_JOBS}")
    running, held = extended(store).permit_holders(name, key, limit), extended(store).held_jobs(name, key, limit)
    rows = {row.id: row for row in store.get([*running, *held])}
    return LimitJobs(
        [rows[id] for id in running if id in rows and rows[id].state is State.RUNNING],
        [rows[id] for id in held if id in rows and rows[id].held_by == (name, key)],
    )


def set_size(
    store: Store, registry: LimitRegistry | None, name: str, size: int | str | None, now: Micros | None
) -> Size | None:
    """Override a limit's size, or clear the override with `None`, and return the parsed size. Raises `ConfigError`."""
    check_name("limit", name)
    if size is None:
        store.set_limit(name, None, now)
        return None
    read = read_size(size) if isinstance(size, str) else read_concurrency(size, f"size {brief(size)}")
    declared = {} if registry is None else registry.declared()
    if name in declared:
        _check_kind(declared[name], read, size)
    elif declared and name not in store.overrides() and all(row.name != name for row in store.rooms()):
        names = ", ".join(repr(each) for each in sorted(declared))
        raise ConfigError(f"no limit is named {name!r}: the limits of this app are {names}")
    store.set_limit(name, read, now)
    return read


def _check_kind(declared: Declared, size: Size, given: object) -> None:
    if type(size) is type(declared.size):
        return
    kind, example = ("a rate", "'10/m'") if isinstance(declared.size, Rate) else ("a concurrency limit", "'5'")
    raise ConfigError(
        f"size {brief(given)}: limit {declared.name!r} is {kind} ({declared.size} in the code of task {declared.task}), "
        f"so pass a size of that kind, for example {example}"
    )
