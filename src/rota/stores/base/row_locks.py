"""The store role for the capability `row_locks`, and the error for a lock that another transaction holds."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextvars import ContextVar
from typing import Protocol

from msgspec import Struct

from rota._utils.clock import Micros
from rota.errors import StoreUnavailable
from rota.model import Inserted, NewJob
from rota.stores.base.capabilities import unsupported


class RowLocks(Protocol):
    """The capability `row_locks`: a caller's open transaction locks single jobs, and Rota works around them."""

    def try_insert(self, jobs: Sequence[NewJob], now: Micros | None = None, *, again: bool = False) -> list[Inserted]:
        """Like `insert`, but raise `Locked` after a brief wait for a lock. If `again` is true, do not wait at all."""
        raise unsupported(self, "row_locks")

    def locked_jobs(self, id: str | None = None) -> list[LockedJob]:
        """Return the waiting jobs that an open transaction has locked. With `id`, return only that job, if it is locked.

        A read-only user gets an empty list.
        """
        return []

    def shield_jobs(self, worker: str, claims: Mapping[str, int], *, shielded: bool, has_steps: bool) -> None:
        """Shield these running jobs from Rota's own writes, which could conflict with a task's open transaction.

        While a job is shielded, its progress is not stored, and its new followers and signals stay pending. The job can still
        be cancelled or rescued. The shield lasts until a call with `shielded=False`, or until the claim ends.

        `claims` maps each job's id to its claim number. If `has_steps` is true, the call also does the work of `prepare_steps`.
        """
        raise unsupported(self, "row_locks")


class Locked(StoreUnavailable):
    """Another transaction holds a lock that the operation needs. Nothing was changed."""

    def __init__(self, message: str, timeout: float | None = None) -> None:
        super().__init__(message)
        self.timeout = timeout
        """The seconds for which the database's settings allow waiting for a lock, or `None` for no limit."""


class Try(Struct, frozen=True):
    """One try of a call whose caller repeats it after `Locked`."""

    began: float | None
    """The monotonic time since which the caller has waited for the lock, or `None` if that wait begins with this try."""
    again: bool
    """Whether the lock is known to be held. Only such a try may wait for long, and only one at a time in a store."""


current_try: ContextVar[Try | None] = ContextVar("rota_try", default=None)
"""While this is set, an operation raises `Locked` instead of polling for a lock, so that it keeps no thread."""

BRIEF_WAIT = 0.2
"""Seconds within which Rota's own transactions end. A write that waits longer for a lock counts as blocked."""

is_cancelled: ContextVar[Callable[[], bool] | None] = ContextVar("rota_is_cancelled", default=None)
"""Returns whether the coroutine for which this thread writes has been cancelled."""


class Withdrawn(Exception):
    """A write was cancelled while it was blocked. Nothing was changed."""


def check_not_withdrawn() -> None:
    """Raise `Withdrawn` if the caller has been cancelled. A store calls this before a blocked write takes effect."""
    if (check := is_cancelled.get()) is not None and check():
        raise Withdrawn


class LockedJob(Struct, frozen=True):
    """A waiting job that workers pass over because an open transaction has joined or replaced it."""

    id: str
    queue: str
    task: str
    due: Micros


def retry_delay(waited: float) -> float:
    """Return the seconds until the next try of an operation that has been `Locked` for `waited` seconds."""
    return min(max(waited / 4, 0.02), 0.5)
