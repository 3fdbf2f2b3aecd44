"""The optional store role for concurrency and rate limits."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Protocol

from rota._utils.clock import Micros
from rota.model import AdmissionResult, Adopted, ClaimRequest, LimitRow
from rota.rules.limits.partitions import Partition
from rota.rules.limits.sizes import Rate, Size


class LimitStore(Protocol):
    """The optional part of a `Store` for concurrency and rate limits."""

    def admit(self, ask: ClaimRequest, limits: Limits, now: Micros | None = None) -> AdmissionResult:
        """Claim under limits: claim the jobs that `rota.rules.limits.admission` admits, and hold those whose limit is full.

        First requeues the held jobs, of all queues, whose limits have capacity again because time passed or a size changed.
        Every read and decision about a partition happens under a lock on that partition, and the clock is read after the lock
        is acquired. Jobs under a limit beyond `ask.slots` stay queued.

        Examines a bounded number of jobs, in several atomic steps. After an error some jobs may have been claimed: use
        `reconcile`. A partition with held jobs is examined at least once a minute.
        """
        ...

    def adopt(self, jobs: Sequence[Adopted], now: Micros | None = None) -> None:
        """Backfill these permits for attempts that are still running, even if the partitions are full. Idempotent.

        A permit counts until its attempt ends. The worker does not list it in `Completion.places`. Even so, a claim must admit
        the partition's held jobs within 50 ms, prompted by `AdmissionResult.next_in` or by a notification.
        """
        ...

    def set_limit(self, name: str, size: Size | None, now: Micros | None = None) -> None:
        """Override the declared size of the named limit from now on. `None` clears the override.

        The limit's held jobs are examined again.
        """
        ...

    def overrides(self) -> dict[str, Size]:
        """Return the size overrides by limit name."""
        ...

    def rooms(self) -> list[LimitRow]:
        """Return each limit partition that has a running job, a held job or a recent start, ordered by name and key."""
        ...


class Limits(Protocol):
    """An app's declared limits, as `admit` queries them."""

    def sizes(self, overrides: Mapping[str, Size]) -> Mapping[str, Size]:
        """Return the effective size of each limit by name, given these run-time overrides."""
        ...

    def instances(self, job: str, task: str, args: str) -> tuple[Partition, ...]:
        """Return the limit partitions of a job. Empty if its task is unknown to this app or has no limits."""
        ...

    def costs(self, job: str, task: str, args: str) -> Mapping[str, int] | None:
        """Return a job's costs by limit name, or `None` if they are invalid and it needs no partition.

        Called only if a rate has costs.
        """
        ...


def has_costs(sizes: Mapping[str, Size]) -> bool:
    """Return whether a claim under these sizes must ask for `Limits.costs`."""
    return any(isinstance(size, Rate) and size.has_costs for size in sizes.values())
