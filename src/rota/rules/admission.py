"""Admission under concurrency and rate limits: which waiting jobs may start.

A claim calls `admit` once, holding a lock on the partitions involved, and writes the decisions before it releases the lock.
`now` must be read after the lock is acquired: an earlier time could precede the last start.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from operator import attrgetter
from typing import assert_never

from msgspec import Struct

from rota._utils.clock import SECOND, Micros
from rota.rules.limit_partitions import Partition
from rota.rules.limit_sizes import Concurrency, Rate, Size

MIN_POLL_INTERVAL: Micros = SECOND // 20
"""No rate limit makes an idle worker poll more often than this."""

HORIZON: Micros = SECOND // 10
"""How far ahead a claim reserves start times under a rate limit."""

LEAD: Micros = HORIZON // 2
"""How long before a rate's next free start time its held jobs are claimed, so that the round trips delay no start."""

RETRY_HORIZON: Micros = SECOND
"""How far ahead a job that missed its start time may reserve another."""

_RESERVED_PERMITS = 100
"""Permits per partition (at most half of them) that prefetching leaves free. Enough for many workers to start jobs."""

_MAX_UNCOUNTED_PERMITS = 1_000
"""Above this many permit records a claim counts them, however large the limit: only counting removes released ones."""

_MAX_CLOCK_SKEW = 60 * SECOND
"""A start further in the future than this was written by a wrong clock, or by a test, and is ignored."""


class Usage(Struct, frozen=True):
    """The current usage of a limit partition. The defaults describe an unused one."""

    running: int = 0
    """The number of running jobs."""
    started_at: Micros | None = None
    """The last start, which may be a reserved one. The current interval is added to it, so a new rate applies immediately."""
    closed_until: Micros | None = None
    """The end of a cooldown that a job requested after hitting an external limit."""


class Candidate(Struct, frozen=True):
    """A due job and its limit partitions. If several are full, the first one holds the job."""

    id: str
    instances: tuple[Partition, ...] = ()


class Admitted(Struct, frozen=True):
    """The job is claimed."""

    id: str
    at: Micros | None = None
    """Its reserved start time, if it has one."""


class Held(Struct, frozen=True):
    """The job waits for a limit."""

    id: str
    by: Partition
    """The first of the job's partitions that is full."""
    until: Micros | None = None
    """When that partition has capacity again, or `None` if a running job must end first."""


Decision = Admitted | Held


class Admission(Struct, frozen=True):
    """The decisions of `admit`, and the resulting usage of the partitions."""

    decisions: tuple[Decision, ...]
    """One decision per candidate, in order. They end when the slots are full, or at a job that may not be prefetched."""
    usage: Mapping[Partition, Usage]
    """The new usage of each partition that admitted a job."""
    again_at: Micros | None
    """When to try again: the earliest time at which a partition that held or admitted a candidate regains capacity by waiting.

    `None` if there is no such time. Partitions that admitted a job count, because jobs that were not candidates may be waiting.
    """

    @property
    def admitted(self) -> list[str]:
        return [decision.id for decision in self.decisions if isinstance(decision, Admitted)]

    @property
    def starts(self) -> dict[str, Micros]:
        """The reserved start times by job id."""
        return {each.id: each.at for each in self.decisions if isinstance(each, Admitted) and each.at is not None}

    @property
    def held(self) -> list[Held]:
        return [decision for decision in self.decisions if isinstance(decision, Held)]


def admit(
    candidates: Sequence[Candidate],
    sizes: Mapping[str, Size],
    usage: Mapping[Partition, Usage],
    now: Micros,
    slots: int,
    at_once: int | None = None,
    starts: int = 0,
    horizon: Micros = HORIZON,
) -> Admission:
    """Admit or hold each candidate in turn, until `slots` jobs are admitted.

    The first `at_once` admitted jobs start immediately (`None`: all). The rest are prefetched, but only while they leave half
    of each partition's permits, or 100 if that is fewer, for jobs that start immediately. The first job that would not gets no
    decision, nor does any job after it.

    Candidates must be in claim order: higher priority, then earlier due time, then id. `sizes` has the effective size of each
    limit by name; a limit that is missing no longer exists and holds no jobs. A job takes a permit in all its partitions or in
    none. A held job reserves nothing: jobs that need fewer partitions may overtake it, but jobs that need the same ones cannot.

    If `starts` is positive, each job under a rate reserves the next free start time within `horizon`, and such jobs are
    admitted beyond `slots`, up to a total of `starts`.

    Runs in time linear in the number of candidates and their partitions.

    >>> jobs = [Candidate(id, (Partition("partner"),)) for id in "abc"]
    >>> admission = admit(jobs, {"partner": Concurrency(2)}, {Partition("partner"): Usage(running=1)}, now=0, slots=8)
    >>> admission.admitted, [held.id for held in admission.held]
    (['a'], ['b', 'c'])
    >>> admit(jobs, {"partner": Rate(10, 1_000_000)}, {}, now=0, slots=1, starts=8).starts
    {'a': 0, 'b': 100000}
    """
    decisions: list[Decision] = []
    openings: set[Micros | None] = set()
    budgets: dict[Partition, _PartitionBudget] = {}
    partitions: tuple[Partition, ...] | None = None
    needed: list[_PartitionBudget] = []
    rates: list[_PartitionBudget] = []
    prefetch_from = slots if at_once is None else at_once
    until = now + horizon if starts else None
    taken = 0
    for candidate in candidates:
        if candidate.instances is not partitions:  # most jobs need the same partitions as the previous one
            partitions = candidate.instances
            needed = [
                budgets.get(each)
                or budgets.setdefault(each, _PartitionBudget(each, sizes[each.limit], usage.get(each), now, until))
                for each in partitions
                if each.limit in sizes
            ]
            rates = sorted((budget for budget in needed if budget.interval), key=attrgetter("interval"))
        if taken >= slots and (taken >= starts or not rates):
            break
        full: _PartitionBudget | None = None
        no_prefetch = False
        for budget in needed:  # a plain loop, because this runs for every job
            if budget.free <= 0:
                full = budget
                break
            no_prefetch |= budget.free_for_prefetch <= 0
        start = rates[0].next_start if rates else None
        if full is None and start is not None:
            # Waiting for a slower rate would waste the fastest one's start times, which other jobs could use.
            full = next((budget for budget in rates if budget.next_start > start), None)
        if full is not None:
            opening = opens_at(full.size, full.usage, now)
            decisions.append(Held(candidate.id, full.partition, opening))
            openings.add(opening)
            continue
        if no_prefetch and taken >= prefetch_from:
            break
        taken += 1
        decisions.append(Admitted(candidate.id, start))
        for budget in needed:
            budget.take(now if start is None else start)
    after = {partition: budget.usage for partition, budget in budgets.items() if budget.admitted}
    openings |= {opens_at(sizes[partition.limit], used, now) for partition, used in after.items()}
    return Admission(tuple(decisions), after, min((at for at in openings if at is not None and at > now), default=None))


class _PartitionBudget:
    """The remaining capacity of a partition during one call of `admit`, which may reserve start times up to `until`."""

    def __init__(self, partition: Partition, size: Size, usage: Usage | None, now: Micros, until: Micros | None) -> None:
        self.partition = partition
        self.size = size
        self.admitted = 0
        """The number of jobs admitted so far."""
        self._before = usage or _UNUSED
        self._last_start = now
        opening = opens_at(size, self._before, now)
        self.interval = 0
        """The time between reserved starts, or 0 if the partition reserves none."""
        self.next_start = now if opening is None else opening
        self._until = now if until is None else until
        match size:
            case Concurrency(most):
                self.free = most - self._before.running if opening == now else 0
                self.free_for_prefetch = max_prefetched(most) - self._before.running
            case Rate() if until is None:  # never prefetched: a job must start when it is admitted
                self.free = 1 if opening == now else 0
                self.free_for_prefetch = 0
            case Rate():
                self.interval = size.interval
                self.free = self.free_for_prefetch = starts_until(size, self.next_start, self._until)
            case _:
                assert_never(size)

    @property
    def usage(self) -> Usage:
        before = self._before
        return Usage(before.running + self.admitted, self._last_start, before.closed_until) if self.admitted else before

    def take(self, start: Micros) -> None:
        self.admitted += 1
        self.free -= 1
        self.free_for_prefetch -= 1
        if self.interval:
            self._last_start, self.next_start = start, start + self.interval
            if self.next_start > self._until:
                self.free = 0


def intervals(sizes: Mapping[str, Size]) -> dict[str, Micros]:
    """Return the interval of each rate limit among these sizes."""
    return {name: size.interval for name, size in sizes.items() if isinstance(size, Rate)}


def starts_until(rate: Rate, first: Micros, until: Micros) -> int:
    """Return how many starts fit between `first` and `until`, both included."""
    return max(0, (until - first) // rate.interval + 1)


def opens_at(size: Size, usage: Usage, now: Micros) -> Micros | None:
    """Return when a partition next has capacity: `now` if it has some, or `None` if a running job must end first."""
    opening = now if usage.closed_until is None else max(now, usage.closed_until)
    match size:
        case Concurrency(most):
            return None if usage.running >= most else opening
        case Rate():
            return _next_start(size.interval, usage.started_at, opening)
        case _:
            assert_never(size)


def count_threshold(wanted: int, size: Size | None) -> int:
    """Return how many permit records a limit may have before a claim must count them, or -1 if it must always count.

    Up to this number, `wanted` more jobs can certainly be admitted, even as prefetched jobs. It is at most 1,000, because the
    records outlive their jobs.

    >>> count_threshold(100, Concurrency(1000)), count_threshold(8, Concurrency(100_000))
    (800, 1000)
    >>> count_threshold(8, Concurrency(2)), count_threshold(8, None)
    (-1, -1)
    """
    return max(-1, min(_MAX_UNCOUNTED_PERMITS, max_prefetched(size.most) - wanted)) if isinstance(size, Concurrency) else -1


def max_prefetched(most: int) -> int:
    """Return how many of a limit's `most` permits may be in use for a job to be prefetched, including its own."""
    return max(most // 2, most - _RESERVED_PERMITS)


def poll_interval(poll: Micros, sizes: Iterable[Size], minimum: Micros = MIN_POLL_INTERVAL) -> Micros:
    """Shorten a worker's poll interval to the shortest interval of its rate limits.

    Rate limits never shorten it below `minimum` or 50 ms. A worker whose own claim held jobs also polls at `again_at`.

    >>> poll_interval(5_000_000, [Rate(1, 1_000_000), Rate(1, 60_000_000), Concurrency(2)])
    1000000
    >>> poll_interval(5_000_000, [Rate(1_000, 1_000_000)])
    50000
    """
    shortest = min((size.interval for size in sizes if isinstance(size, Rate)), default=poll)
    return min(poll, max(shortest, minimum, MIN_POLL_INTERVAL))


def _next_start(interval: Micros, started_at: Micros | None, at: Micros) -> Micros:
    """Return the first time from `at` on that is one interval after the last start, ignoring a clock that was set back."""
    if started_at is None or started_at - at > max(interval, _MAX_CLOCK_SKEW):
        return at
    return max(at, started_at + interval)


_UNUSED = Usage()
