"""The ideal scheduler. It has no latency, and gives each free slot to the first job in claim order that its limits admit.

It ignores fairness keys. The tenants are equally busy, so their turns change which jobs start, but hardly how many.
"""

from __future__ import annotations

import heapq
import math
from collections import deque
from collections.abc import Sequence

from simulation.deployments.drawing import Deployment, Job, Limits, Start


def run_ideal(deployment: Deployment, jobs: Sequence[Job], kept_slots: int) -> list[Start]:
    """Return the ideal scheduler's starts in order, if plain jobs must leave `kept_slots` of the slots to limited jobs."""
    return _Scheduler(deployment, jobs, kept_slots).run()


class _Partition:
    """The waiting and running jobs of one key under these limits."""

    def __init__(self, limits: Limits, priority: int = 0, expires: int | None = None) -> None:
        self.priority = priority
        self.waiting: deque[Job] = deque()
        self.ends: list[float] = []
        """When each running job ends."""
        self.opens_at = -math.inf
        """When the rate allows the next start."""
        self._limits = limits
        self._expires = expires
        self._replenished_at = -math.inf
        """When the rate has replenished all starts so far."""

    def advance(self, now: float) -> None:
        """Drop the jobs that have ended or expired."""
        self.ends = [end for end in self.ends if end > now]
        if self._expires is None:
            return
        while self.waiting and max(0, self.waiting[0].arrives_at) + self._expires < now:
            self.waiting.popleft()

    def can_start(self, now: float) -> bool:
        is_full = self._limits.concurrency is not None and len(self.ends) >= self._limits.concurrency
        return bool(self.waiting) and not is_full and self.opens_at <= now

    def start_next(self, now: float) -> Job:
        job = self.waiting.popleft()
        self.ends.append(now + job.seconds)
        if rate := self._limits.rate:
            burst = self._limits.burst or 1
            self._replenished_at = max(self._replenished_at, now) + 1 / rate
            self.opens_at = self._replenished_at - (burst - 1) / rate
        return job


class _Scheduler:
    def __init__(self, deployment: Deployment, jobs: Sequence[Job], kept_slots: int) -> None:
        task = deployment.limited
        self._deployment = deployment
        self._arriving = deque(jobs)
        self._limited = [_Partition(task.limits, task.priority, task.expires) for _ in range(task.limits.keys)]
        self._plain = _Partition(Limits(concurrency=deployment.slots - kept_slots))
        self._partitions = [*self._limited, self._plain]
        self._wakeups = sorted({max(0, job.arrives_at) for job in jobs})
        """A heap of the times at which a job arrives, a job ends or a rate opens."""
        self._starts: list[Start] = []

    def run(self) -> list[Start]:
        while self._wakeups and self._wakeups[0] < self._deployment.end:
            now = heapq.heappop(self._wakeups)
            self._receive_jobs(now)
            for partition in self._partitions:
                partition.advance(now)
            self._fill_slots(now)
        return self._starts

    def _receive_jobs(self, now: float) -> None:
        while self._arriving and self._arriving[0].arrives_at <= now:
            job = self._arriving.popleft()
            partition = self._limited[job.key] if job.task == "limited" else self._plain
            partition.waiting.append(job)

    def _fill_slots(self, now: float) -> None:
        running = sum(len(partition.ends) for partition in self._partitions)
        for _ in range(self._deployment.slots - running):
            ready = [partition for partition in self._partitions if partition.can_start(now)]
            if not ready:
                return
            first = min(ready, key=lambda partition: (-partition.priority, partition.waiting[0].arrives_at))
            job = first.start_next(now)
            self._starts.append(Start(job, now))
            heapq.heappush(self._wakeups, now + job.seconds)
            if first.opens_at > now:
                heapq.heappush(self._wakeups, first.opens_at)
