"""Liveness signals from a worker to the supervisor or service manager that monitors its process."""

from __future__ import annotations

import math
from typing import Protocol

from rota._utils.health import STALL_TOLERANCE, Health

__all__ = ["STALL_TOLERANCE", "Health", "Liveness", "NullLiveness"]


class Liveness(Protocol):
    """Receives calls from several threads. Every method returns immediately and never raises."""

    every: float
    """Seconds within which the monitor expects a signal from each thread."""

    def alive(self) -> None:
        """The main thread is responsive."""
        ...

    def led(self) -> None:
        """The dispatcher began another step, or still waits for the store."""
        ...

    def heartbeat(self) -> None:
        """The heartbeat thread began another step, or still waits for the store."""
        ...

    def joined(self, worker: str) -> None:
        """The worker joined the store under this id."""
        ...

    def ended(self, jobs: int) -> None:
        """The outcomes of this many jobs were recorded."""
        ...

    def stopping(self) -> None:
        """The worker has stopped claiming."""
        ...


class NullLiveness:
    """Ignores the signals of a worker whose process is not monitored."""

    every = math.inf

    def alive(self) -> None: ...

    def led(self) -> None: ...

    def heartbeat(self) -> None: ...

    def joined(self, worker: str) -> None: ...

    def ended(self, jobs: int) -> None: ...

    def stopping(self) -> None: ...
