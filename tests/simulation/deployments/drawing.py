"""Draws a deployment from a seed: its store, its workers, a task with limits, a plain task, and their jobs."""

from __future__ import annotations

from dataclasses import dataclass, replace
from operator import attrgetter
from random import Random
from typing import Literal

TaskName = Literal["limited", "plain", "urgent"]

MAX_JOBS = 1600
"""Bounds the CPU time of a run."""
MAX_SECONDS = 60
MAX_LIMITED_SHARE = 0.6
"""The share of the slots that the limited jobs may need. Beyond it, the slots would hold them back instead of the limit."""
MIN_LIMITED_STARTS = 40
"""How many limited jobs could start in the measured time, so that one start changes a score little."""
FIRST_CROWDED_SEED = 100
URGENT_PER_SECOND, URGENT_SECONDS = 5, 0.001
LIMIT_KINDS = ("rate",) * 4 + ("concurrency",) * 2 + ("keyed rate", "keyed concurrency", "burst", "both")


@dataclass(frozen=True)
class Limits:
    """The limits of a task. Each applies to every key separately."""

    rate: int | None = None
    """Starts per second."""
    burst: int | None = None
    concurrency: int | None = None
    keys: int = 1

    def __str__(self) -> str:
        parts = []
        if self.rate:
            parts.append(f"{self.rate}/s")
        if self.burst:
            parts.append(f"burst {self.burst}")
        if self.concurrency:
            parts.append(f"{self.concurrency} at once")
        if self.keys > 1:
            parts.append(f"{self.keys} keys")
        return ", ".join(parts)


@dataclass(frozen=True)
class LimitedTask:
    """The task with limits, and its load."""

    limits: Limits
    job_seconds: float
    demand: float
    """The arrivals, as a multiple of what the limits allow."""
    priority: int
    expires: int | None

    @property
    def allowed_per_second(self) -> float:
        if self.limits.rate:
            return self.limits.keys * self.limits.rate
        assert self.limits.concurrency
        return self.limits.keys * self.limits.concurrency / self.job_seconds

    @property
    def arrivals_per_second(self) -> float:
        return self.demand * self.allowed_per_second

    @property
    def starts_per_second(self) -> float:
        return min(self.allowed_per_second, self.arrivals_per_second)

    @property
    def busy_slots(self) -> float:
        return self.starts_per_second * self.job_seconds

    def __str__(self) -> str:
        text = f"{self.limits}, {self.job_seconds:g} s, demand {self.demand:g}"
        if self.priority:
            text += f", priority {self.priority}"
        if self.expires:
            text += f", expires {self.expires} s"
        return text


@dataclass(frozen=True)
class PlainTask:
    """The task without limits, and its load."""

    job_seconds: float
    demand: float
    """The arrivals, as a multiple of what the slots could run that the limited jobs leave free."""

    def __str__(self) -> str:
        return f"plain {self.job_seconds:g} s, demand {self.demand:g}" if self.demand else "no plain jobs"


@dataclass(frozen=True)
class Deployment:
    """Equal workers that serve one queue. Times are in seconds from the workers' start."""

    seed: int
    store: Literal["postgres", "redis"]
    """The store whose round trips the simulated link charges."""
    round_trip: float
    workers: int
    slots_per_worker: int
    limited: LimitedTask
    plain: PlainTask
    tenants: int
    """The number of fairness keys, or 0 if jobs have none."""
    has_backlog: bool
    """Whether half a run's arrivals already wait when the workers start."""
    prefetch: int | None = None
    """The cap on each worker's prefetch."""
    has_urgent_jobs: bool = False
    """Whether short jobs arrive that have the highest priority, and no limit."""

    @property
    def slots(self) -> int:
        return self.workers * self.slots_per_worker

    @property
    def plain_arrivals_per_second(self) -> float:
        return self.plain.demand * (self.slots - self.limited.busy_slots) / self.plain.job_seconds

    @property
    def measured_seconds(self) -> float:
        """The length of the time after the warm-up, in which starts count for the score."""
        longest_job = max(self.limited.job_seconds, self.plain.job_seconds if self.plain.demand else 0)
        return max(3, MIN_LIMITED_STARTS / self.limited.starts_per_second, 10 * longest_job)

    @property
    def warm_up(self) -> float:
        """Long enough for the jobs that a full limit holds to begin to expire."""
        return max(1, self.measured_seconds / 4, 2 * (self.limited.expires or 0))

    @property
    def end(self) -> float:
        return self.warm_up + self.measured_seconds

    @property
    def backlog_seconds(self) -> float:
        return self.end / 2 if self.has_backlog else 0

    def __str__(self) -> str:
        text = f"{self.store} {self.round_trip * 1000:g} ms, {self.workers}x{self.slots_per_worker} slots"
        if self.prefetch is not None:
            text += f", prefetch {self.prefetch}"
        if self.tenants:
            text += f", {self.tenants} tenants"
        if self.has_backlog:
            text += ", backlog"
        return f"{text}; {self.limited}; {self.plain}" + "; urgent jobs" * self.has_urgent_jobs


@dataclass(frozen=True)
class Job:
    task: TaskName
    arrives_at: float
    """Negative for a job of the backlog."""
    seconds: float
    key: int
    """Its key under the limits."""
    tenant: int | None


@dataclass(frozen=True)
class Start:
    job: Job
    at: float


def draw_deployment(seed: int) -> Deployment:
    """Return the seed's deployment. Of the first seeds, every fourth is a single busy worker with a full limit."""
    random = Random(seed)
    draw = _draw_busy_worker if seed % 4 == 3 else _draw_fleet
    if seed >= FIRST_CROWDED_SEED:
        draw = (_draw_capped_worker, _draw_workers_of_one_slot, _draw_urgent_jobs)[seed % 3]
    while True:
        deployment = draw(seed, random)
        if _is_worth_running(deployment):
            return deployment


def draw_jobs(deployment: Deployment) -> list[Job]:
    """Return the jobs in order of arrival. They arrive at random times, and their lengths vary by half."""
    limited = _draw_arrivals(deployment, "limited", deployment.limited.arrivals_per_second, deployment.limited.job_seconds)
    plain = _draw_arrivals(deployment, "plain", deployment.plain_arrivals_per_second, deployment.plain.job_seconds)
    urgent = _draw_arrivals(deployment, "urgent", URGENT_PER_SECOND * deployment.has_urgent_jobs, URGENT_SECONDS)
    return sorted(limited + plain + urgent, key=attrgetter("arrives_at"))


def _draw_fleet(seed: int, random: Random) -> Deployment:
    return _draw_around(
        seed,
        random,
        workers=random.choice((1, 1, 2, 3)),
        slots_per_worker=random.choice((2, 4, 8, 8, 8, 16)),
        limited=_draw_limited_task(random),
        plain=PlainTask(job_seconds=random.choice((0.02, 0.1, 0.1, 0.5, 3)), demand=random.choice((0, 0.7, 1.3, 1.3))),
    )


def _draw_busy_worker(seed: int, random: Random) -> Deployment:
    """Draw a worker that prefetches plain jobs, which compete with the held jobs of a full limit for each free slot."""
    by_rate = Limits(rate=random.choice((5, 10, 10, 20, 40, 80)))
    by_concurrency = Limits(concurrency=random.choice((1, 2, 3)))
    limited = LimitedTask(
        limits=random.choice((by_rate, by_concurrency)),
        job_seconds=random.choice((0.005, 0.02, 0.05, 0.05, 0.3)),
        demand=2,
        priority=random.choice((0, 5)),
        expires=random.choice((None, None, None, 2)),
    )
    return _draw_around(
        seed,
        random,
        workers=1,
        slots_per_worker=random.choice((1, 2, 4, 8, 8, 8)),
        limited=limited,
        plain=PlainTask(job_seconds=random.choice((0.025, 0.05, 0.05, 0.3)), demand=1.3),
    )


def _draw_capped_worker(seed: int, random: Random) -> Deployment:
    """Draw a worker whose cap on prefetch is smaller than what a fast rate reserves."""
    limited = _draw_full_rate(random, rates=(20, 50, 100, 200), priorities=(0, 0, 5))
    plain = PlainTask(job_seconds=random.choice((0.05, 0.1, 0.3)), demand=1.3)
    deployment = _draw_around(seed, random, 1, random.choice((2, 4, 8)), limited, plain)
    return replace(deployment, prefetch=random.choice((0, deployment.slots_per_worker)))


def _draw_workers_of_one_slot(seed: int, random: Random) -> Deployment:
    """Draw workers in which a plain job can take the only slot just before a reserved start."""
    limited = _draw_full_rate(random, rates=(5, 10, 20), priorities=(0, 5, 5))
    plain = PlainTask(job_seconds=random.choice((0.025, 0.1, 0.1, 0.5)), demand=1.3)
    return _draw_around(seed, random, random.choice((1, 2, 4, 4)), 1, limited, plain)


def _draw_urgent_jobs(seed: int, random: Random) -> Deployment:
    """Draw a worker whose prefetched plain jobs make an urgent job wait."""
    limited = _draw_full_rate(random, rates=(10, 30, 30, 80), priorities=(0,))
    plain = PlainTask(job_seconds=random.choice((0.025, 0.05)), demand=1.3)
    return replace(_draw_around(seed, random, 1, random.choice((4, 8)), limited, plain), has_urgent_jobs=True)


def _draw_full_rate(random: Random, rates: tuple[int, ...], priorities: tuple[int, ...]) -> LimitedTask:
    limits = Limits(rate=random.choice(rates))
    return LimitedTask(limits, random.choice((0.001, 0.01)), demand=2, priority=random.choice(priorities), expires=None)


def _draw_around(
    seed: int, random: Random, workers: int, slots_per_worker: int, limited: LimitedTask, plain: PlainTask
) -> Deployment:
    """Draw the rest of a deployment that has these workers and tasks."""
    return Deployment(
        seed=seed,
        store=random.choice(("postgres", "postgres", "redis")),
        round_trip=random.choice((0.0003, 0.0003, 0.0003, 0.002, 0.002, 0.002, 0.005, 0.005, 0.02)),
        workers=workers,
        slots_per_worker=slots_per_worker,
        limited=limited,
        plain=plain,
        tenants=random.choice((0, 0, 0, 0, 4)),
        has_backlog=random.choice((False, False, True)),
    )


def _draw_limited_task(random: Random) -> LimitedTask:
    job_seconds = random.choice((0.01, 0.05, 0.05, 0.3, 1))
    return LimitedTask(
        limits=_draw_limits(random, job_seconds),
        job_seconds=job_seconds,
        demand=random.choice((0.1, 0.7, 2, 2)),
        priority=random.choice((0, 0, 5)),
        expires=random.choice((None, None, None, 1, 2)),
    )


def _draw_limits(random: Random, job_seconds: float) -> Limits:
    size = random.choice((1, 2, 3, 5, 10, 10, 20, 50, 100, 500))
    by_kind = {
        "rate": Limits(rate=size),
        "concurrency": Limits(concurrency=size),
        "keyed rate": Limits(rate=size, keys=5),
        "keyed concurrency": Limits(concurrency=size, keys=5),
        "burst": Limits(rate=size, burst=max(2, size // 2)),
        "both": Limits(rate=size, concurrency=int(size * job_seconds) + 2),
    }
    return by_kind[random.choice(LIMIT_KINDS)]


def _is_worth_running(deployment: Deployment) -> bool:
    """Return whether the run is cheap, and its jobs compete for a limit or for slots."""
    limited = deployment.limited
    if limited.busy_slots > MAX_LIMITED_SHARE * deployment.slots:
        return False
    if limited.demand < 1 and not deployment.plain.demand:
        return False
    if _expires_behind_plain_jobs(deployment):
        return False
    arrivals_per_second = limited.arrivals_per_second + deployment.plain_arrivals_per_second
    jobs = arrivals_per_second * (deployment.backlog_seconds + deployment.end)
    return jobs <= MAX_JOBS and deployment.measured_seconds <= MAX_SECONDS


def _expires_behind_plain_jobs(deployment: Deployment) -> bool:
    """Return whether most limited jobs would expire in the queue under any scheduler, and so leave nothing to score."""
    limited, plain = deployment.limited, deployment.plain
    if limited.expires is None or limited.priority or not plain.demand:
        return False
    halfway = deployment.warm_up + deployment.measured_seconds / 2
    wait_in_queue = deployment.backlog_seconds + halfway - halfway / plain.demand
    return wait_in_queue > limited.expires


def _draw_arrivals(deployment: Deployment, task: TaskName, per_second: float, job_seconds: float) -> list[Job]:
    if not per_second:
        return []
    random = Random(f"{task} jobs of {deployment.seed}")
    jobs = []
    at = -deployment.backlog_seconds
    while True:
        at += round(random.expovariate(per_second), 6)  # the last digits of a logarithm depend on the platform
        if at >= deployment.end:
            return jobs
        seconds = job_seconds * random.uniform(0.5, 1.5)
        key = random.randrange(deployment.limited.limits.keys)
        tenant = random.randrange(deployment.tenants) if deployment.tenants else None
        jobs.append(Job(task, at, seconds, key, tenant))
