"""Pauses and resumes a limit or one of its keys. A pause is stored as a cooldown, which workers of any release obey.

A `key` has the form that `key_sizes.stored_key` returns, and is `None` for a limit without keys.
"""

from __future__ import annotations

from contextlib import suppress
from datetime import datetime, timedelta
from shlex import quote
from typing import NamedTuple

from rota._utils.clock import Micros
from rota.admin.limits import key_sizes
from rota.admin.limits.key_sizes import partitions_of
from rota.admin.limits.shown import hidden_keys
from rota.admin.queues import pause_end
from rota.errors import ArgumentsError, ConfigError
from rota.model import NEVER, Filter, LimitRow, State
from rota.model.states import UNFINISHED
from rota.rules.limits.key_text import sized_key
from rota.rules.limits.status import LimitPause, pause_of
from rota.rules.options import check_name
from rota.stores.base import Store
from rota.stores.partitions import sample_partitions
from rota.stores.previews import previews, whole_call
from rota.tasks.limits.registry import LimitRegistry
from rota.tasks.redaction.values import Redactor

DELAY_HINT = (
    "if a job asked for a cooldown, it keeps its own delay: find it with rota jobs --status scheduled, "
    "and start it with rota jobs retry"
)
"""Follows the report of a resume."""
_WITHOUT_PARTITION = tuple(state for state in UNFINISHED if state not in (State.RUNNING, State.HELD))
_MAX_WAITING = 1_000
"""The most jobs of one task whose keys are computed."""


class Target(NamedTuple):
    """What an operator wants to pause, resume or resize."""

    key: str | None
    subject: str
    """The words for it in messages and in the audit log. They have no secret."""
    warning: str | None = None
    """Set if no job is known to have the key."""
    is_secret: bool = False


def pause(
    store: Store,
    registry: LimitRegistry | None,
    name: str,
    key: str | None,
    until: datetime | timedelta | float | str | None,
    by: str | None,
    now: Micros | None,
) -> str | None:
    """Pause a limit or a key. Returns a warning if neither the code nor the store shows the limit. Raises `ConfigError`."""
    by = "" if by in (None, "") else check_name("by", by)
    end = pause_end(store, until, now)
    warning = _check_limit(store, registry, check_name("limit", name), key)
    store.pause_partitions(partitions_of(name, key), None if end is None else min(end, NEVER), by, now)
    return warning


def resume(store: Store, registry: LimitRegistry | None, name: str, key: str | None, now: Micros | None) -> bool:
    """End a pause and a cooldown, and return whether there was either. Raises `ConfigError`."""
    # The limit is checked only afterwards, because the code may have dropped it or its keys since the pause.
    if store.resume_partitions(partitions_of(check_name("limit", name), key), now):
        return True
    _check_limit(store, registry, name, key)
    return False


def current_pause(store: Store, name: str, key: str | None, now: Micros) -> LimitPause | None:
    """Return the pause of a limit or a key, if it has not ended."""
    return next((pause for row in store.find_partitions(partitions_of(name, key)) if (pause := pause_of(row, now))), None)


def target_of(store: Store, registry: LimitRegistry | None, redactor: Redactor, name: str, typed: str | None) -> Target:
    """Return the target for a key that an operator has typed, or has taken from a listing. Raises `ConfigError`."""
    check_name("limit", name)
    if typed is None:
        return Target(None, f"limit {name!r}")
    key = key_sizes.read_key(store, name, typed)
    stored = store.find_partitions(partitions_of(name, key))
    own = stored or [LimitRow(name, key, running=0, held=0)]
    partitions = [row for row in sample_partitions(store, None, name) if row.key]
    hidden = {sized_key(each) for each in hidden_keys(store, registry, redactor, name, [*own, *partitions])}
    if key in hidden:
        return Target(key, f"a key of limit {name!r}", is_secret=True)
    in_use = {sized_key(row.key) for row in (*stored, *partitions)}
    subject = f"key {key} of limit {name!r}"
    meant = key_sizes.similar_key(key, in_use - hidden)
    if not meant and any(row.running or row.held or row.started_at for row in stored):
        return Target(key, subject)
    is_awaited = _has_waiting_job(store, registry, name, key)
    if is_awaited:
        return Target(key, subject)
    if is_awaited is None:
        finding = f"no running or held job has the key {key}, and not all sleeping and queued jobs were checked"
        return Target(key, subject, f"{finding}: did you mean {meant}?" if meant else f"{finding}.")
    remedy = f"did you mean {meant}?" if meant else "check that the limit's key function returns it"
    return Target(key, subject, f"no unfinished job has the key {key}: {remedy}")


def _has_waiting_job(store: Store, registry: LimitRegistry | None, name: str, key: str) -> bool | None:
    """Return whether a sleeping or queued job has this key. `None` without the limit's code, or if there are too many."""
    view = previews(store)
    if registry is None or not (tasks := registry.tasks_of(name)):
        return None if view.find(Filter(_WITHOUT_PARTITION), 1) else False
    wanted = partitions_of(name, key)
    is_complete = True
    for task in tasks:
        jobs = view.find(Filter(_WITHOUT_PARTITION, task=task), _MAX_WAITING)
        is_complete = is_complete and len(jobs) < _MAX_WAITING
        for job in jobs:
            whole = whole_call(view, job)
            with suppress(ArgumentsError):  # a job without a valid key is in no partition
                if any((each.limit, each.key) in wanted for each in registry.partitions(task, whole.args, whole.context)):
                    return True
    return False if is_complete else None


def _check_limit(store: Store, registry: LimitRegistry | None, name: str, key: str | None) -> str | None:
    """Raise `ConfigError` if the code or the store shows that no job can be meant. Return a warning if neither can tell."""
    declared = {} if registry is None else registry.declared()
    if name in declared:
        has_keys = {declared[name].key is not None}
    else:
        has_keys = {bool(row.key) for row in sample_partitions(store, None, name)}
    if not has_keys and declared:
        names = ", ".join(repr(each) for each in sorted(declared))
        raise ConfigError(f"no limit is named {name!r}: the limits of this app are {names}")
    if not has_keys:
        return f"no recent job shows a limit named {name!r}: check it with the app that declares the limit"
    if key is not None and True not in has_keys:
        raise ConfigError(f"limit {name!r} has no keys: omit the key, or declare the limit with `Limit(…, key=…)`")
    if key is None and False not in has_keys:
        # A cooldown belongs to one partition, so it could not hold the jobs of a key that is yet to come.
        tasks = [quote(task) for task in ([] if registry is None else registry.tasks_of(name))] or ["TASK"]
        commands = ", ".join(f"rota tasks pause {task}" for task in tasks)
        raise ConfigError(f"limit {name!r} has keys: name one of them. To stop the jobs of all keys, use {commands}")
    return None
