"""Tells the health check when a worker reaches its store, but cannot store the outcomes of its jobs."""

from __future__ import annotations

from contextlib import suppress
from typing import Protocol

from rota._utils.clock import monotonic
from rota.errors import RotaError
from rota.model.states import Fault
from rota.worker.fault_report import FaultReport

REPORT_AFTER = 10.0
"""Seconds for which no outcome was stored, although some waited and every heartbeat succeeded."""


class Outcomes(Protocol):
    """The dispatcher, as seen from another thread."""

    @property
    def writes(self) -> int: ...
    @property
    def has_unstored(self) -> bool: ...
    @property
    def last_error(self) -> str | None: ...


class OutcomeWatch:
    """Renews a fault report while outcomes cannot be stored. Used by the heartbeat thread."""

    def __init__(self, trouble: FaultReport, outcomes: Outcomes) -> None:
        self._trouble = trouble
        self._outcomes = outcomes
        self._writes = 0
        self._since: float | None = None

    def reset(self) -> None:
        """Restart the timer after a failed heartbeat. An outage needs no report, and no report could be stored."""
        self._since = None

    def step(self) -> None:
        earlier_writes = self._writes
        self._writes = self._outcomes.writes
        if earlier_writes != self._writes or not self._outcomes.has_unstored:
            self._since = None
            self._trouble.withdraw()
        elif self._since is None:
            self._since = monotonic()
        elif monotonic() - self._since >= REPORT_AFTER:
            self._report()
            self._since = monotonic()

    def close(self, *, failed: bool) -> None:
        """Leave a report if the worker ends because outcomes cannot be stored. Otherwise withdraw the report."""
        with suppress(RotaError):
            if failed and self._outcomes.has_unstored and self._outcomes.last_error is not None:
                self._report()
            else:
                self._trouble.withdraw()

    def _report(self) -> None:
        self._trouble.renew(Fault.CANNOT_STORE, self._outcomes.last_error or "the store does not reply to the write")
