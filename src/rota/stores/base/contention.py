"""The optional store role for databases in which a caller's open transaction can lock single jobs and keys."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol, cast

from msgspec import Struct

from rota._utils.clock import Micros
from rota.errors import StoreUnavailable
from rota.model import Inserted, NewJob


class Locked(StoreUnavailable):
    """Another transaction holds a lock that the operation needs. Nothing was changed."""

    def __init__(self, message: str, timeout: float | None = None) -> None:
        super().__init__(message)
        self.timeout = timeout
        """The seconds for which the database's settings allow waiting for a lock, or `None` for no limit."""


class LockedJob(Struct, frozen=True):
    """A waiting job that workers pass over because an open transaction has joined or replaced it."""

    id: str
    queue: str
    task: str
    due: Micros


class ContendedStore(Protocol):
    """A store with row locks."""

    def try_insert(self, jobs: Sequence[NewJob], now: Micros | None = None, *, again: bool = False) -> list[Inserted]:
        """Like `insert`, but raise `Locked` after a brief wait for a lock. With `again`, it does not wait at all."""
        ...

    def locked_jobs(self, id: str | None = None) -> list[LockedJob]:
        """Return the locked jobs, or only this one if it is locked. A read-only user gets none."""
        ...


def contended(store: object) -> ContendedStore | None:
    """Return the store in this role, or `None` if it lacks the role."""
    return cast("ContendedStore", store) if callable(getattr(store, "try_insert", None)) else None


def retry_delay(waited: float) -> float:
    """Return the seconds until the next try of an operation that has been `Locked` for `waited` seconds."""
    return min(max(waited / 4, 0.02), 0.5)
