"""Listing limits and their jobs, and overriding their sizes, for any store."""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache
from itertools import chain, islice

from rota._utils.clock import Micros
from rota.admin.limits import key_sizes
from rota.codec.values import brief
from rota.errors import ConfigError
from rota.model import LimitRow, State
from rota.model.limits import KeySize
from rota.model.queries import LimitJobs
from rota.rules.limits import Declared
from rota.rules.limits.key_text import sized_key, spellings
from rota.rules.limits.sizes import Rate, Size, read_concurrency, read_size
from rota.rules.limits.status import LimitStatus, limit_status
from rota.rules.options import check_name
from rota.stores.base import Store
from rota.stores.fallback import extended
from rota.tasks.limits.registry import LimitRegistry
from rota.tasks.redaction.values import Redactor

_MAX_JOBS = 1_000
_read_stored = lru_cache(256)(read_size)
"""Many keys share a few sizes."""


def list_limits(
    store: Store,
    registry: LimitRegistry | None,
    now: Micros | None,
    costs: Mapping[str, int] | None = None,
    *,
    idle: int | None = 0,
) -> list[LimitStatus]:
    """Return every stored partition and every declared or overridden limit, ordered by name, the fullest partition first.

    `costs` has a cost by limit name. If it is given, each status is the status for a job with those costs. A key may have a
    size of its own but no stored partition. Such a key is listed only if it is among the first `idle` keys that have a size.
    `idle=None` lists all such keys.
    """
    declared: Mapping[str, Declared] = {} if registry is None else registry.declared()
    overrides = store.overrides()
    known = store.rooms()
    own = extended(store).find_key_sizes([(row.name, row.key) for row in known if row.key])
    for each in islice(chain.from_iterable(key_sizes.pages(store)), idle):
        if each.size is not None and not any((each.name, key) in own for key in spellings(each.key)):
            own[each.name, each.key] = _read_stored(each.size)
            known.append(LimitRow(each.name, each.key, 0, 0))
    # A limit without a stored partition gets an empty row, so that it is listed too.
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
            own.get((row.name, row.key)),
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
        raise ConfigError(f"key={brief(key)}: pass the key as `rota limits` lists it")
    if isinstance(limit, bool) or not isinstance(limit, int) or not 1 <= limit <= _MAX_JOBS:
        raise ConfigError(f"limit={brief(limit)}: pass a whole number from 1 to {_MAX_JOBS}")
    running, held = extended(store).permit_holders(name, key, limit), extended(store).held_jobs(name, key, limit)
    rows = {row.id: row for row in store.get([*running, *held])}
    return LimitJobs(
        [rows[id] for id in running if id in rows and rows[id].state is State.RUNNING],
        [rows[id] for id in held if id in rows and rows[id].held_by == (name, key)],
    )


def set_size(
    store: Store, registry: LimitRegistry | None, name: str, size: int | str | None, now: Micros | None, key: str | None = None
) -> Size | None:
    """Override the size of a limit or of one `stored_key`, or clear it with `None`. Return the parsed size.

    Raises `ConfigError`.
    """
    check_name("limit", name)
    read = None
    if size is not None:
        read = read_size(size) if isinstance(size, str) else read_concurrency(size, f"size {brief(size)}")
        declared = {} if registry is None else registry.declared()
        if name in declared:
            _check_kind(declared[name], read, size)
            if key is not None and declared[name].key is None:
                raise ConfigError(f"limit {name!r} has no keys: omit the key, or declare the limit with `Limit(…, key=…)`")
        elif declared and not _is_stored(store, name):
            names = ", ".join(repr(each) for each in sorted(declared))
            raise ConfigError(f"no limit is named {name!r}: the limits of this app are {names}")
    if key is None:
        store.set_limit(name, read, now)
    else:
        extended(store).set_key_sizes([KeySize(name, key, None if read is None else str(read))], now)
    return read


def change_key_size(
    store: Store,
    registry: LimitRegistry | None,
    redactor: Redactor,
    name: str,
    size: str | None,
    typed: str,
    now: Micros | None,
) -> tuple[str | None, str | None]:
    """Set or clear the size of a key that an operator has typed, or has taken from a listing.

    Returns a description for the audit log, and a warning. The description is `None` if there was no size to clear. The warning
    is `None` unless the key looks like a misspelling.
    """
    in_use = {sized_key(row.key) for row in store.rooms() if row.name == name and row.key}
    check_name("limit", name)
    is_listed = typed in in_use or (typed.isprintable() and extended(store).find_key_sizes([(name, typed)]))
    key = sized_key(typed) if is_listed else key_sizes.stored_key(key_sizes.typed_key(typed))  # a long key is listed cut
    clears_nothing = size is None and not extended(store).find_key_sizes([(name, key)])
    stored = set_size(store, registry, name, size, now, key)
    is_hidden = redactor.hides_keys(name)
    subject = f"a key of limit {name!r}" if is_hidden else f"key {key} of limit {name!r}"
    if clears_nothing:
        description = None
    elif stored is None:
        return f"cleared the size of {subject}", None
    else:
        description = f"set {subject} to {str(stored)!r}"
    meant = None if is_hidden else key_sizes.similar_key(key, in_use)
    if not meant:
        return description, None
    return description, f"no recent job has the key {key}: did you mean {meant}?"


def _is_stored(store: Store, name: str) -> bool:
    sized = extended(store).list_key_sizes(1, (name, ""))
    return (
        name in store.overrides() or any(each.name == name for each in sized) or any(row.name == name for row in store.rooms())
    )


def _check_kind(declared: Declared, size: Size, given: object) -> None:
    if type(size) is type(declared.size):
        return
    kind, example = ("a rate", "'10/m'") if isinstance(declared.size, Rate) else ("a concurrency limit", "'5'")
    raise ConfigError(
        f"size {brief(given)}: limit {declared.name!r} is {kind} ({declared.size} in the code of task {declared.task}), "
        f"so pass a size of that kind, for example {example}"
    )
