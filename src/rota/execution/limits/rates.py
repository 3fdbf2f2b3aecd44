"""What an attempt has reserved and used under rate limits."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from msgspec import Struct

from rota._utils.clock import SECOND, Micros, monotonic
from rota.errors import ConfigError
from rota.model import (
    Permits,
)
from rota.rules.limits.pacing import ClockOffset
from rota.rules.limits.sizes import Rate
from rota.tasks.task import Task


class Reservation(Struct, frozen=True):
    """A job's reserved start under rate limits."""

    rates: Permits
    """The partitions of those limits."""
    start_by: float
    """The latest time at which the job may start, from `monotonic`."""
    misses: int
    """How many start times it has missed since it was claimed."""
    paid_until: Mapping[str, float]
    """The same as `start_by` for each rate alone, by name."""
    kept: Sequence[str] = ()
    """After a miss, the rates that the job need not pay again."""
    paid_at: Micros = 0
    """The earliest start time for which it has paid a rate, by the store's clock."""
    start_at: float = 0.0
    """The earliest time at which the job may start, from `monotonic`."""
    offset: ClockOffset = ClockOffset()
    is_scarce: bool = False
    """Whether a rate is so slow that a missed start time is worth a refund, because no later one is reserved yet."""
    slot_at: float | None = None
    """When the attempt began to run in its slot, from `monotonic`."""
    ready_at: float | None = None
    """When the attempt was first ready to call its task function, from `monotonic`."""
    is_used: bool = False
    """Whether the task function may have made its calls under this start time, which then cannot be refunded."""
    is_declined: bool = False
    """Whether the job has left this start time to the next job, and the dispatcher has yet to refund it."""

    def paid(self, ahead: Micros) -> list[str]:
        """Return the names of the rates under which a start this far from now is still within the tolerance."""
        at = monotonic() + ahead / SECOND
        return [name for name, until in self.paid_until.items() if at < until]


class RateUse(Struct, frozen=True):
    """An attempt's start time under rate limits, and its costs by limit name where they differ from its claim's estimate."""

    reservation: Reservation | None = None
    spent: Mapping[str, int] | None = None
    """What the task function reported."""
    paid: Mapping[str, int] | None = None
    """What its call has paid, in place of the estimate."""

    @property
    def is_refunded(self) -> bool:
        """Whether a rate has got back all that the attempt's claim paid."""
        return self.paid is not None and 0 in self.paid.values()


NO_RATE_USE = RateUse()


def check_spendable(task: Task[..., Any, Any], name: str) -> None:
    """Raise `ConfigError` unless the task has a limit of this name that counts units."""
    names = [limit.name for limit in task.limits if isinstance(limit.size, Rate) and limit.size.is_bucket]
    if name not in names:
        raise ConfigError(
            f"task {task.name} has no rate limit named {name!r} with a cost or a burst: "
            + (f"pass {' or '.join(map(repr, names))}" if names else "declare one with Limit(…, name=…, cost=…)")
        )
