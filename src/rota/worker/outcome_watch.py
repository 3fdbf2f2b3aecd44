"""Tells the health check when a worker reaches its store, but cannot store the outcomes of its jobs."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Protocol

from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros, monotonic
from rota.errors import RotaError
from rota.model.workers import UNSTORED
from rota.stores.base import Store
from rota.worker.registration import Registration

REPORT_AFTER = 10.0
"""Seconds for which no outcome was stored, although some waited and every heartbeat succeeded."""
_LEASE: Micros = 120 * SECOND
"""How long the report outlasts a worker that exits, so that a worker that keeps restarting stays reported."""


class Outcomes(Protocol):
    """The dispatcher, as seen from another thread."""

    @property
    def writes(self) -> int: ...
    @property
    def has_unstored(self) -> bool: ...
    @property
    def last_error(self) -> str | None: ...


class OutcomeWatch:
    """Keeps a row without slots among the store's workers while the trouble lasts. Used by the heartbeat thread."""

    def __init__(self, store: Store, registration: Registration, now: Callable[[], Micros | None], outcomes: Outcomes) -> None:
        self._store = store
        self._registration = registration
        self._now = now
        self._outcomes = outcomes
        self._writes = 0
        self._since: float | None = None
        self._row: str | None = None

    def reset(self) -> None:
        """The heartbeat has failed too. An outage needs no report, and could not store one."""
        self._since = None

    def step(self) -> None:
        writes, self._writes = self._writes, self._outcomes.writes
        if writes != self._writes or not self._outcomes.has_unstored:
            self._since = None
            if self._row is not None:
                self._store.leave(self._row, self._now())
                self._row = None
        elif self._since is None:
            self._since = monotonic()
        elif monotonic() - self._since >= REPORT_AFTER:
            self._report()
            self._since = monotonic()

    def close(self, *, failed: bool) -> None:
        """Leave a report behind if the worker ends because of this, and otherwise none."""
        with suppress(RotaError):
            if failed and self._outcomes.has_unstored and self._outcomes.last_error is not None:
                self._report()
            elif self._row is not None:
                self._store.leave(self._row, self._now())

    def _report(self) -> None:
        if self._row is None or not self._store.beat(self._row, [], self._now()).alive:
            trouble = UNSTORED + (self._outcomes.last_error or "the store does not reply to the write")
            row = replace(self._registration.new_row(), queues=[], tasks=[], concurrency=0, lease=_LEASE, trouble=trouble)
            self._store.join(row, self._now())
            self._row = row.id
