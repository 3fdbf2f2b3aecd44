"""Records of the history: what attempts did in a period, how deep queues were, and the rows that a store keeps."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct

from rota._utils.clock import Micros
from rota.model.histogram import Histogram

OUTCOMES = ("succeeded", "failed", "retried", "snoozed", "released", "cancelled", "lost")
"""The names of the outcomes that an `Activity` counts."""


class Activity(Struct, frozen=True, array_like=True, gc=False):
    """The attempts that ended in some period: their number by outcome, their run times and their wait times.

    >>> both = Activity.merge([Activity(succeeded=3), Activity(retried=1)])
    >>> both.attempts, both.failure_rate
    (4, 0.25)
    """

    succeeded: int = 0
    failed: int = 0
    """Attempts after which the job failed permanently."""
    retried: int = 0
    """Failed attempts after which a retry was scheduled."""
    snoozed: int = 0
    released: int = 0
    cancelled: int = 0
    """Attempts that were stopped by a cancellation. A job that is cancelled while it waits has no attempt."""
    lost: int = 0
    """Attempts whose worker's lease expired."""
    run: Histogram = Histogram()
    """How long the task function ran. Attempts that were lost or never started are in neither histogram."""
    wait: Histogram = Histogram()
    """The time to the start, from when the job became due or its queue was resumed, whichever was later."""
    calls: int = 0
    """The calls of batch tasks that ended."""
    items: int = 0
    """The items of those calls."""
    expired: int = 0
    """The jobs that expired before they started. They are not attempts."""
    last_success: Micros = 0
    """When the last success ended, rounded up to the end of its second. Zero if none is recorded."""

    @classmethod
    def merge(cls, activities: Iterable[Activity]) -> Activity:
        """Return the sum of these."""
        parts = list(activities)
        if len(parts) < 2:
            return parts[0] if parts else cls()
        return cls(
            **{name: sum([getattr(part, name) for part in parts]) for name in (*OUTCOMES, "calls", "items", "expired")},
            run=Histogram.merge([part.run for part in parts]),
            wait=Histogram.merge([part.wait for part in parts]),
            last_success=max([part.last_success for part in parts]),
        )

    @property
    def outcomes(self) -> dict[str, int]:
        """The number of attempts by outcome. Every outcome has an entry."""
        return {name: getattr(self, name) for name in OUTCOMES}

    @property
    def attempts(self) -> int:
        """The number of attempts with any outcome."""
        return self.succeeded + self.errors + self.snoozed + self.released + self.cancelled

    @property
    def errors(self) -> int:
        """The number of attempts that were `failed`, `retried` or `lost`."""
        return self.failed + self.retried + self.lost

    @property
    def failure_rate(self) -> float | None:
        """The share of errors among errors and successes, from 0 to 1, or `None` if there were neither."""
        decided = self.errors + self.succeeded
        return self.errors / decided if decided else None


class Depth(Struct, frozen=True, array_like=True, gc=False):
    """A sample of the unfinished jobs. For a period with several samples, each field is the maximum."""

    waiting: int = 0
    """The number of `queued` and `held` jobs."""
    running: int = 0
    scheduled: int = 0
    oldest_wait: Micros = 0
    """How long the oldest due job had waited, or zero if none was due. Jobs in a paused queue do not count."""


class SeriesRow(Struct, frozen=True, gc=False):
    """A stored row, such as one of the history, identified by `series` and `position`. The store does not interpret it."""

    series: str
    position: int
    """A time or an id, from 0 to `LAST_POSITION`."""
    data: str


LAST_POSITION = 2**53 - 1
"""The largest position. Redis keeps positions as floating-point numbers, which are exact up to here."""


class SeriesRange(Struct, frozen=True, gc=False):
    """The rows of a series from position `first` to `last`, inclusive. By default, all of them."""

    series: str
    first: int = 0
    last: int = LAST_POSITION
