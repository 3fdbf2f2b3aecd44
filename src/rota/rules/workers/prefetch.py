"""How many jobs a worker prefetches: enough to keep its slots busy, but few enough that jobs do not wait behind slow ones.

Claims and completions are cheap in batches, so a worker with fast jobs prefetches. A worker with slow jobs must not, because no
other worker can run a job that it has claimed.
"""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct
from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros
from rota.model import JobRow, State

_ROUND_TRIPS = 4
"""A worker prefetches as many jobs as it finishes during this many claims, so a job waits about that long for a slot."""
_MIN_SECONDS, _MAX_SECONDS = 0.02, 0.2
"""The bounds of the time that `_ROUND_TRIPS` claims are assumed to take."""
_FEW_JOBS = 8
"""Prefetching so many jobs hardly delays an urgent one."""
MAX_PREFETCH = 1_000
MAX_PREFETCH_SIZE = 16 * 1024 * 1024
"""The approximate maximum of prefetched arguments, in characters, so that large jobs cannot fill a worker's memory."""
MAX_CLAIM_BYTES = MAX_PREFETCH_SIZE // 4
"""The size of arguments at which the store ends a claim. A worker cannot know the size of jobs that it has not seen."""
MAX_WAIT_SECONDS = 0.5
"""A prefetched job is released once it has waited this long for a slot, or is expected to."""
_STARTED_AFTER: Micros = SECOND
"""Time since its claim after which a job has started, or else would have been released. It allows for the round trips."""
_REMEMBERED_JOBS = 50
"""The most weight that earlier jobs have in a task's mean duration."""


class Prefetch(Struct, frozen=True):
    """A running estimate of the throughput of a worker with `slots` slots, and the claim sizes that follow from it."""

    slots: int
    rate: float = 0.0
    """Jobs per second: a moving average in which the latest sample has half the weight."""
    target: int = 0
    """The number of jobs to have in flight. Never treated as less than `slots`."""
    payload_size: float = 0.0
    """The estimated size of a job's arguments, in characters. It rises immediately with the latest claim and falls gradually.
    """
    job_seconds: float = 0.0
    """The mean duration of the latest claim's jobs, judged by their own tasks. The next jobs are probably like them."""
    seconds: float = _MIN_SECONDS
    """The worker prefetches as many jobs as it finishes in this time."""

    def with_round_trip(self, took: float) -> Prefetch:
        """Return the estimate after a claim that took so many seconds.

        A store that is distant or busy, or reads many queues, needs larger claims to keep the slots filled.

        >>> round(Prefetch(8, seconds=0.1).with_round_trip(0.001).seconds, 3)
        0.08
        """
        wanted = min(max(_ROUND_TRIPS * took, _MIN_SECONDS), _MAX_SECONDS)
        if wanted == self.seconds:
            return self
        return replace(self, seconds=(3 * self.seconds + wanted) / 4)

    def with_admit(self, took: float) -> Prefetch:
        """Like `with_round_trip`, for a claim under limits, which takes up to six round trips.

        An urgent job would wait for the jobs of `_ROUND_TRIPS` such claims, so the claim counts half, unless those are few.
        Counting less would idle the slots while the next one blocks the dispatcher.

        >>> [round(Prefetch(slots, job_seconds=0.05, seconds=0.1).with_admit(0.025).seconds, 2) for slots in (2, 16)]
        [0.1, 0.09]
        """
        for_few_jobs = _FEW_JOBS * self.job_seconds / (_ROUND_TRIPS * self.slots)
        return self.with_round_trip(max(took / 2, min(took, for_few_jobs)))

    def after(self, ended: int, seconds: float) -> Prefetch:
        """Return the estimate after `ended` jobs finished in `seconds`.

        The target grows at most eightfold, which limits the cost of a bad estimate.
        """
        if seconds <= 0:
            return self
        rate = ended / seconds
        if self.rate:
            rate = (self.rate + rate) / 2
        extra = min(int(rate * self.seconds), MAX_PREFETCH)
        return replace(self, rate=rate, target=min(self.slots + extra, max(self.target, self.slots) * 8))

    def with_payloads(self, size: int, jobs: int) -> Prefetch:
        """Return the estimate after claiming `jobs` jobs whose arguments total `size` characters."""
        if not jobs:
            return self
        return replace(self, payload_size=max(self.payload_size + size / jobs, size / jobs * 2) / 2)

    def claim_size(self, in_flight: int, round_trips: int = 1, maximum: int | None = None) -> int:
        """Return how many jobs to claim now: none until a slot is free or much of the target is used.

        Small claims are costly. With several `round_trips` in progress, each claims its share. `maximum` caps the jobs in
        flight.
        """
        slots, size = self.slots, self.payload_size
        extra = self.target - slots
        if maximum is not None and maximum < self.target:
            extra = maximum - slots
        if extra * size > MAX_PREFETCH_SIZE:
            extra = int(MAX_PREFETCH_SIZE / size)
        if extra * self.job_seconds > slots * self.seconds:
            extra = int(slots * self.seconds / self.job_seconds)
        target = slots + extra if extra > 0 else slots
        free = target - in_flight
        if in_flight >= slots and 2 * round_trips * free < target:
            return 0
        if free * size > MAX_CLAIM_BYTES:  # the store would read or lock more jobs only to leave them out
            free = min(free, 1 + int(MAX_CLAIM_BYTES / size))
        return min(free, max(slots, -(-target // round_trips)))

    def notify_after(self, waiting: int) -> int:
        """Return how many finished jobs to collect before writing them: one if no job waits for a slot, else a batch."""
        return max(1, waiting // 2)


class MeanDuration(Struct, frozen=True):
    """A moving average of the durations of one task's jobs."""

    seconds: float = 0.0
    jobs: int = 0

    def after(self, total_seconds: float, jobs: int) -> MeanDuration:
        """Return the average after these jobs. Long durations are capped, so that an outlier is soon forgotten."""
        total = self.seconds * self.jobs + min(total_seconds, 2 * MAX_WAIT_SECONDS * jobs)
        return MeanDuration(total / (self.jobs + jobs), min(self.jobs + jobs, _REMEMBERED_JOBS))


def count_starting_in_time(slots: int, running: Iterable[float], waiting: Iterable[float]) -> int:
    """Return how many of the waiting jobs can expect a slot within `MAX_WAIT_SECONDS`.

    `running` has the seconds that each running job has left, and `waiting` the durations of the others, in order. A job
    occupies only one slot, however long it is.
    """
    left = slots * MAX_WAIT_SECONDS - sum(min(max(seconds, 0.0), MAX_WAIT_SECONDS) for seconds in running)
    count = 0
    for seconds in waiting:
        if left <= 0:
            break
        left -= min(seconds, MAX_WAIT_SECONDS)
        count += 1
    return count


def is_starting(job: JobRow, now: Micros) -> bool:
    """Return whether a job was claimed so recently that it may still be waiting for a slot or for its start time."""
    return job.state is State.RUNNING and job.claimed_at is not None and now - job.claimed_at < _STARTED_AFTER
