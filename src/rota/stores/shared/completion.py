"""Determines, on any store, whether a task completed its job in its own transaction."""

from __future__ import annotations

from rota.model import JobRow, State
from rota.stores.base import Store


def has_succeeded(store: Store, worker: str, id: str, claim: int) -> bool:
    """Return whether this attempt succeeded."""
    row = next(iter(store.get([id])), None)
    if not was_requeued(claim, row):
        return visible_state(worker, claim, row) is State.SUCCEEDED
    # Only unsuccessful attempts have a record, so no record means success. But a job that was deleted meanwhile has no records
    # either, so the job must still exist.
    return all(attempt.claim != claim for attempt in store.attempts(id)) and bool(store.get([id]))


def visible_state(worker: str, claim: int, row: JobRow | None) -> State | None:
    """Return the job's state if its row belongs to this attempt and is running or succeeded, else `None`."""
    if row is None or (row.worker, row.claim) != (worker, claim):
        return None
    return row.state if row.state in (State.RUNNING, State.SUCCEEDED) else None


def was_requeued(claim: int, row: JobRow | None) -> bool:
    """Return whether the job was requeued after this attempt, so that only the attempt's record has the outcome."""
    return row is not None and (row.claim > claim or (row.claim == claim and row.worker is None))
