"""Stores the declarations of tasks, for the processes that lack their code."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from msgspec.structs import replace

from rota._utils.clock import Micros
from rota.errors import StoreError
from rota.model import FINAL, State, TaskRow
from rota.model.admin import Retention
from rota.rules.pruning import longest
from rota.stores.base import Store
from rota.stores.fallback import extended
from rota.tasks.task import Task, declarations

Tasks = Iterable[Task[..., Any, Any]]


def declare(store: Store, tasks: Tasks, now: Micros | None) -> None:
    """Store the tasks' defaults. A retention is not shortened or removed while a live worker declares a longer one."""
    store.declare(_with_longest(store, declarations(tasks), extended(store).retentions(), now))


def settle_retentions(store: Store, tasks: Tasks, now: Micros | None) -> dict[str, Retention]:
    """Like `declare`, for those tasks whose retention differs from the stored one. Return all that are stored then."""
    stored: dict[str, Retention] = dict(extended(store).retentions())
    differing = declarations(task for task in tasks if task.retention != stored.get(task.name, {}))
    if changed := [row for row in _with_longest(store, differing, stored, now) if row.retention != stored.get(row.name, {})]:
        store.declare(changed)
    return stored | {row.name: row.retention for row in changed}


def _with_longest(store: Store, rows: list[TaskRow], stored: Mapping[str, Retention], now: Micros | None) -> list[TaskRow]:
    if all(row.retention == stored.get(row.name, row.retention) for row in rows):
        return rows
    current = store.vitals().now if now is None else now
    live = [worker.retentions for worker in store.workers() if worker.lease_until > current]
    return [replace(row, retention=longest([row.retention, *(each.get(row.name, {}) for each in live)])) for row in rows]


def kept_of_unknown(store: Store, task: str, usual: frozenset[State]) -> frozenset[State]:
    """Return the final states in which the job of a task without code here stays. `usual` are the app's."""
    try:
        own = {} if usual == FINAL else extended(store).retentions().get(task, {})
    except StoreError:
        return FINAL  # pruning decides later
    return usual | {state for state, age in own.items() if age}
