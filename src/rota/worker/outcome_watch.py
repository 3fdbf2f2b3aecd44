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
    """Keeps up a report while the trouble lasts. Used by the heartbeat thread."""

    def __init__(self, trouble: FaultReport, outcomes: Outcomes) -> None:
        self._trouble = trouble
        self._outcomes = outcomes
        self._writes = 0
        self._since: float | None = None

    def reset(self) -> None:
        """The heartbeat has failed too. An outage needs no report, and could not store one."""
        self._since = None

    def step(self) -> None:
        writes, self._writes = self._writes, self._outcomes.writes
        if writes != self._writes or not self._outcomes.has_unstored:
            self._since = None
            self._trouble.withdraw()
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
            else:
                self._trouble.withdraw()

    def _report(self) -> None:
        self._trouble.renew(Fault.CANNOT_STORE, self._outcomes.last_error or "the store does not reply to the write")
