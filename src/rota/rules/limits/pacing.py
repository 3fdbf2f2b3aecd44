"""Pacing: when a worker starts a job that has a reserved start time, and how many such jobs it takes.

Local times are seconds of `monotonic`.
"""

from __future__ import annotations

from msgspec import Struct

from rota._utils.clock import SECOND, Micros
from rota.rules.limits.admission import LEAD

MIN_TOLERANCE = 0.02
"""Seconds by which any job may start late. Waking two threads takes up to half of that while a third is computing."""
_DRIFT = 0.001
"""How fast two clocks may drift apart: twice what NTP allows itself."""
_MAX_UNCERTAINTY = 0.5
"""Seconds of uncertainty about the store's clock that are put down to the network. More may be a stall of this process."""
_MAX_JOBS_PER_SLOT = 200
_RECORD_SAMPLES = 5
_SHRINK, _GROWTH = 0.5, 0.05
"""By how many jobs the reservation window changes with a missed start and with a start in time. They balance at one in 11."""


class ClockOffset(Struct, frozen=True):
    """Bounds of the local time minus the store's time, as known at the local time `at`."""

    low: float = float("-inf")
    high: float = float("inf")
    at: float = 0.0

    def after(self, sent: float, store_now: Micros, received: float) -> ClockOffset:
        """Return the bounds after a request during which the store read its clock. They start over if that clock was set.

        A slow reply does not widen them, so a worker that stalled while it waited knows that its jobs are late.
        """
        low, high = sent - store_now / SECOND, received - store_now / SECOND
        drift = (received - self.at) * _DRIFT
        narrowed = ClockOffset(max(low, self.low - drift), min(high, self.high + drift), received)
        return narrowed if narrowed.low <= narrowed.high else ClockOffset(low, high, received)

    def window(self, start: Micros, tolerance: float) -> tuple[float, float]:
        """Return the local times between which a job may start. The first is never before `start` on the store's clock."""
        return start / SECOND + self.high, start / SECOND + min(self.high, self.low + _MAX_UNCERTAINTY) + tolerance


class RecordWaits(Struct, frozen=True):
    """How many seconds a task's latest jobs waited for the record of their start, the last of them until `at`."""

    waits: tuple[float, ...] = (0.0,)
    at: float = float("-inf")

    def after(self, began: float, ended: float) -> RecordWaits:
        """Return the waits with this one added. Waits that overlap count once, since one stall delays them all."""
        return self if began < self.at else RecordWaits((*self.waits, ended - began)[-_RECORD_SAMPLES:], ended)

    @property
    def tolerance(self) -> float:
        """The seconds that the record adds to a job's tolerance: twice the median, as it may wait for an earlier write.

        >>> RecordWaits((0.03, 0.03, 5.0)).tolerance
        0.06
        """
        return 2 * sorted(self.waits)[(len(self.waits) - 1) // 2]


def tolerance(interval: Micros, misses: int) -> float:
    """Return how many seconds late a job may start.

    It doubles from the job's second miss on, so that a worker that is always late still makes progress.

    >>> tolerance(10_000, 0), tolerance(10_000, 1), tolerance(10_000, 3), tolerance(6_000_000, 0)
    (0.02, 0.02, 0.08, 0.6)
    """
    return max(MIN_TOLERANCE, interval / 10 / SECOND) * (1 << max(0, misses - 1))


def reservation_window(window: float, held: int, started: int, missed: int) -> float:
    """Return how many jobs a worker may hold start times for, after some of the `held` ones have started or missed theirs.

    A job's duration does not show that the worker is short of CPU, but misses do. Each costs more CPU and wastes a start time,
    so the window halves if all jobs miss, and grows back slowly.

    >>> reservation_window(float("inf"), 200, started=0, missed=200), reservation_window(100, 100, started=100, missed=0)
    (100.0, 105.0)
    """
    return max(1.0, (min(window, held) if missed else window) - missed * _SHRINK + started * _GROWTH)


def jobs_per_slot(took: float) -> int:
    """Return how many jobs that run for `took` microseconds may reserve a start time for each free slot.

    >>> jobs_per_slot(5_000), jobs_per_slot(2_000_000)
    (10, 1)
    """
    return max(1, min(int(LEAD / max(took, 1)), _MAX_JOBS_PER_SLOT))
