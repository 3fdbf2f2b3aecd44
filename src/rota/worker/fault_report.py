"""Tells the health check of a fault in a live worker, as a row without slots among the store's workers."""

from __future__ import annotations

from collections.abc import Callable

from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros
from rota.model.states import Fault
from rota.stores.base import Store
from rota.worker.registration import Registration

_LEASE: Micros = 120 * SECOND
"""How long a report outlasts a worker that exits, so that a worker that keeps restarting stays reported."""
_SUMMARIES = {Fault.CANNOT_STORE: "cannot store outcomes", Fault.CANNOT_PRUNE: "cannot prune finished jobs"}


class FaultReport:
    """The report of one fault. Used by one thread."""

    def __init__(self, store: Store, registration: Registration, now: Callable[[], Micros | None]) -> None:
        self._store = store
        self._registration = registration
        self._now = now
        self._row: str | None = None

    def renew(self, fault: Fault, error: str) -> None:
        if self._row is None or not self._store.heartbeat(self._row, [], self._now()).alive:
            row = replace(self._registration.new_row(), queues=[], tasks=[], concurrency=0, lease=_LEASE)
            row = replace(row, fault=fault.value, trouble=f"{_SUMMARIES[fault]}: {error}")
            self._store.join(row, self._now())
            self._row = row.id

    def withdraw(self) -> None:
        if self._row is not None:
            self._store.leave(self._row, self._now())
            self._row = None
