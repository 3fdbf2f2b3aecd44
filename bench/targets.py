"""Rota's performance targets, mostly ratios between figures of one run, and whether a run met them."""

from __future__ import annotations

from dataclasses import dataclass

from bench.figures import Results
from bench.sections import READS

BEST_PEER = "the best peer"
ITSELF = "rota"


@dataclass(frozen=True)
class Target:
    """Rota's figure, what it is compared with, and the bound. Without `against` the figure itself is bounded."""

    store: str
    label: str
    figure: str
    at_least: float | None = None
    at_most: float | None = None
    against: str | None = None
    """The figure to compare with. It may be the same figure of another library."""
    of: str = ITSELF
    """The library that `against` belongs to."""


@dataclass(frozen=True)
class Verdict:
    target: Target
    value: float
    """The ratio, or the bounded figure itself."""

    @property
    def met(self) -> bool:
        low, high = self.target.at_least, self.target.at_most
        return (low is None or self.value >= low) and (high is None or self.value <= high)


def ratio(store: str, label: str, figure: str, at_least: float, against: str, of: str = ITSELF) -> Target:
    return Target(store, label, figure, at_least, None, against, of)


def against_best(store: str, label: str, figure: str, at_least: float | None = None, at_most: float | None = None) -> Target:
    return Target(store, label, figure, at_least, at_most, figure, BEST_PEER)


def bounded(store: str, label: str, figure: str, at_most: float) -> Target:
    return Target(store, label, figure, None, at_most)


RATE_SHARES = {"rate20": 0.97, "rate100": 0.97, "rate1000": 0.9, "rate100_far": 0.9}
TYPICAL = {"backlog": 1.25, "plain": 1.25, "limited": 1.6, "delayed": 1.6, "item": 1.0}
SHARES = {"full": 0.88, "full_far": 0.75, "keyed": 0.8, "queues50": 0.7, "queues1000": 0.25, "keys10000": 0.5}

POSTGRES = (
    against_best("postgres", "Throughput of Django tasks vs. the best other backend", "django throughput", 5.0),
    against_best("postgres", "Enqueue rate, one at a time, vs. the best other library", "enqueue", 1.0),
    ratio("postgres", "Enqueue rate, bulk call, vs. pgqueuer", "bulk", 3.0, "bulk", "pgqueuer"),
    against_best("postgres", "Steps in one job vs. DBOS", "steps one job", 1.0),
    against_best("postgres", "Steps in 16 jobs vs. DBOS", "steps many jobs", 2.0),
    against_best("postgres", "Queued jobs of one step vs. DBOS", "steps queued", 2.0),
    against_best("postgres", "Queued jobs of five steps vs. DBOS", "steps queued five", 2.0),
    against_best("postgres", "Queued jobs of five async steps vs. DBOS", "steps queued five async", 2.0),
    *(
        against_best("postgres", f"{label} vs. DBOS", f"steps {figure}", at_most=1.0)
        for label, figure in (("Server CPU time per step", "cpu"), ("Signal latency", "signal"), ("Replay time", "replay"))
    ),
    *(
        against_best("postgres", f"{label} vs. DBOS", f"features {feature} sync large", at_most=0.5)
        for label, feature in (("Time for 1,000 steps", "steps"), ("Time for the hundredth message", "messages"))
    ),
    bounded("postgres", "CPU time of 24 idle workers vs. one", "herd", 4),
    *(
        Target("postgres", f"{label} per {event}, 64 idle workers vs. 4", f"{key} 64", at_most=2, against=f"{key} 4")
        for event in ("job due in a second", "job with a retry", "batch of three")
        for key, label in ((f"fleet {event} statements", "Statements"), (f"fleet {event} cpu", "Server CPU time"))
    ),
    *(
        against_best(
            "postgres",
            f"Latency {share} from enqueue's {begin}, vs. the best other library",
            f"latency {begin} {share}",
            None,
            0.7,
        )
        for begin in ("return", "call")
        for share in ("p50", "p95")
    ),
)

SQLITE = (
    ratio(
        "sqlite",
        "Enqueue rate, one at a time, vs. huey (tinyjobs and flexiq do not sync each enqueue)",
        "enqueue",
        1.0,
        "enqueue",
        "huey",
    ),
    bounded("sqlite", "Enqueue time for 100,000 jobs in bulk, in seconds", "bulk seconds", 2.0),
    bounded("sqlite", "Latency p95 from enqueue's call, in ms", "latency call p95", 15.0),
)


REDIS = (
    Target("redis", "Ordinary enqueue's CPU time vs. Dramatiq", "ordinary enqueue", None, 1.0, "ordinary enqueue", "dramatiq"),
    bounded("redis", "CPU time of 24 idle workers vs. one", "herd", 4),
    against_best("redis", "Enqueue rate, one at a time, vs. the best other library", "enqueue", 1.0),
    against_best("redis", "Enqueue rate, 32 coroutines, vs. the best other library", "enqueue async", 1.0),
    *(
        against_best(
            "redis", f"Latency {share} from enqueue's call, vs. the best other library", f"latency call {share}", None, 1.0
        )
        for share in ("p50", "p95")
    ),
    *(
        Target(
            "redis",
            f"Latency {share} from enqueue's return, vs. huey (taskiq's often returns after the job starts)",
            *(f"latency return {share}", None, 1.0, f"latency return {share}", "huey"),
        )
        for share in ("p50", "p95")
    ),
    ratio("redis", "A Celery application's tasks per second vs. Celery", "celery app", 1.25, "celery app", "celery"),
    ratio("redis", "A Celery application's `delay()` vs. Celery", "celery app delay", 1.0, "celery app delay", "celery"),
    Target("redis", "A Celery application's memory vs. Celery", "celery app memory", None, 1.3, "celery app memory", "celery"),
    Target("redis", "Time of a chain of 100 vs. Celery", "chain", None, 0.5, "chain", "celery"),
    Target("redis", "Time of a fan-in of 1,000 vs. Celery", "fan-in", None, 0.5, "fan-in", "celery"),
    Target("redis", "Idle worker's time between polls, in seconds", "idle pause", 4.9),
    bounded("redis", "CPU time of the busiest of three primaries vs. one", "shards cpu share", 0.4),
    bounded("redis", "Commands of the busiest of three primaries vs. one", "shards commands share", 0.4),
    bounded("redis", "Memory per queued job, in bytes", "bytes a job", 500),
    bounded("redis", "Memory per succeeded job, in bytes", "server bytes", 500),
)


def on_both_databases(store: str) -> tuple[Target, ...]:
    """Return the targets for batched commits, which only the SQL stores have."""
    return (
        ratio(
            store,
            "Enqueue rate, 32 coroutines, vs. the best other library one at a time",
            "enqueue async",
            8.0,
            "enqueue",
            BEST_PEER,
        ),
    )


def on_all(store: str) -> tuple[Target, ...]:
    """Return the targets that apply to every store."""
    return (
        against_best(store, "Ordinary jobs per second, same work, vs. the best other library", "ordinary", 1.0),
        against_best(store, "Throughput vs. the best other library", "throughput", 2.0),
        *(Target(store, "Share of the rate", figure, share, 1.01) for figure, share in RATE_SHARES.items()),
        *(Target(store, "Share of the ideal", figure, share) for figure, share in SHARES.items()),
        Target(store, "Items of a batch per second vs. plain jobs", "batch share", 0.5),
        *(bounded(store, f"Cost vs. a bare application: {name}", f"typical {name}", most) for name, most in TYPICAL.items()),
        bounded(store, "Peak memory with large jobs, in MB", "heavy", 200),
        Target(store, "Jobs deleted vs. jobs run", "prune", 1.0),
        ratio(
            store, "Throughput with a limit that is never reached vs. none", "under a limit never full", 0.5, "without a limit"
        ),
        *(bounded(store, f"Time of `{name}` in a large store, in ms", f"read {name}", 300) for name in READS),
        *(
            Target(store, f"{label} per member, 100,000 vs. 10,000", f"{key} large fan-in", None, 1.5, f"{key} small fan-in")
            for label, key in (("Time", "time"), ("Process memory", "memory"), ("Server memory", "server memory"))
        ),
        bounded(store, "Idle worker's CPU, in % of one core", "idle cpu", 0.5),
    )


TARGETS = (
    *(*POSTGRES, *on_both_databases("postgres"), *on_all("postgres")),
    *(*REDIS, *on_all("redis")),
    *(*SQLITE, *on_both_databases("sqlite"), *on_all("sqlite")),
)


def judge(results: Results) -> list[Verdict]:
    """Return the verdict on each target whose figures were measured."""
    values = ((target, _value(target, results)) for target in TARGETS)
    return [Verdict(target, value) for target, value in values if value is not None]


def _value(target: Target, results: Results) -> float | None:
    if target.against is None:
        return results.get(target.store, target.figure, "rota")
    of = results.best_peer(target.store, target.against) if target.of == BEST_PEER else target.of
    return of and results.ratio(target.store, target.figure, "rota", target.against, of)
