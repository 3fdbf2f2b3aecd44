"""Stores the declarations of tasks, for the processes that lack their code."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from msgspec.structs import replace

from rota._utils.clock import Micros
from rota.errors import StoreError
from rota.model import FINAL, State, TaskRow
from rota.model.admin import Retention
from rota.rules.retention import longest
from rota.stores.base import Store
from rota.stores.fallback import extended
from rota.tasks.task import Task, declarations

Tasks = Iterable[Task[..., Any, Any]]


def declare(store: Store, tasks: Tasks, now: Micros | None) -> None:
    """Store the tasks' defaults. A retention is not shortened while a live worker keeps the task's jobs for longer."""
    store.declare(with_longest(store, list(tasks), extended(store).retentions(), now))


def settle_retentions(store: Store, tasks: Tasks, now: Micros | None) -> dict[str, Retention]:
    """Like `declare`, for those tasks whose retention differs from the stored one. Return all that are stored then."""
    stored: dict[str, Retention] = dict(extended(store).retentions())
    differing = [task for task in tasks if task.retention != stored.get(task.name, {})]
    if changed := [row for row in with_longest(store, differing, stored, now) if row.retention != stored.get(row.name, {})]:
        store.declare(changed)
    return stored | {row.name: row.retention for row in changed}


def with_longest(
    store: Store, tasks: Sequence[Task[..., Any, Any]], stored: Mapping[str, Retention], now: Micros | None
) -> list[TaskRow]:
    """Return the tasks' declarations, each with the longest retention that it has here or in a live worker."""
    rows = declarations(tasks)
    if all(row.retention == stored.get(row.name, {}) for row in rows):
        return rows
    current = store.vitals().now if now is None else now
    live = [(set(each.tasks), each.retentions) for each in store.workers() if each.lease_until > current and not each.trouble]
    for at, task in enumerate(tasks):
        others = [own.get(task.name, {}) for known, own in live if task.name in known]
        rows[at] = replace(rows[at], retention=longest([task.retention, *others], task.client.app._settings.ages))
    return rows


def kept_of_unknown(store: Store, task: str, usual: frozenset[State]) -> frozenset[State]:
    """Return the final states in which the job of a task without code here stays. `usual` are the app's."""
    try:
        own = {} if usual == FINAL else extended(store).retentions().get(task, {})
    except StoreError:
        return FINAL  # pruning decides later
    return usual | {state for state, age in own.items() if age}
