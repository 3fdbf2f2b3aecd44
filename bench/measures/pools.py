"""Rota and Celery, pool against pool on Redis, and one Celery application on both."""

from __future__ import annotations

from dataclasses import dataclass, replace
from functools import partial

from bench.cases import case, steady_rate
from bench.contenders import Contender, celery_worker, rota_needs
from bench.session import Measure, Session, is_rota, rate
from bench.usage import proportional_megabytes

_JOBS_BEFORE_MEMORY = 200


@dataclass(frozen=True)
class Pool:
    case: str
    celery_pool: str
    concurrency: int
    rota_jobs: int
    celery_jobs: int


POOLS = (
    Pool("io threads", "threads", 100, 3_000, 3_000),
    Pool("io coroutines", "gevent", 500, 15_000, 5_000),
    Pool("isolated", "prefork", 2, 10_000, 3_000),
)


CELERY_SETTINGS = ((100, "late"), (4, "early"))
"""Prefetch multiplier and acknowledgement: tuned, and Celery's defaults. Which is faster depends on the pool."""


def act(pool: Pool, session: Session, contender: Contender) -> None:
    if is_rota(contender):
        best = _rate(session, case(contender, pool.case, "--concurrency", str(pool.concurrency)), pool.rota_jobs)
    else:
        best = max(_rate(session, _celery(contender, pool, *settings), pool.celery_jobs) for settings in CELERY_SETTINGS)
    session.note(contender, pool.case, best)


def application(session: Session, contender: Contender) -> None:
    """The same Celery application on both."""
    pool = POOLS[-1]
    if is_rota(contender):
        command = f"-m celery --app peer_celery worker --concurrency {pool.concurrency} --loglevel WARNING"
        on_rota = replace(
            contender,
            adapter="peer_celery",
            worker=("{bin}/python", *command.split()),
            needs=rota_needs(contender.store, "celery"),
            variables={"BENCH_ON_ROTA": "1"},
        )
        setups, jobs = [replace(on_rota, variables={**on_rota.variables, "BENCH_ACK": ack}) for ack in ("late", "early")], 6_000
    else:
        setups, jobs = [_celery(contender, pool, *settings) for settings in CELERY_SETTINGS], pool.celery_jobs
    late, early = (_rate(session, each, jobs) for each in setups)
    session.note(contender, "celery app late", late)
    session.note(contender, "celery app", early)
    with session.run(setups[-1]) as run:
        session.note(contender, "celery app delay", rate(run.answers("enqueue", session.size(5_000, 1_500))))
    with session.run(setups[-1]) as run:
        run.answers("fill", _JOBS_BEFORE_MEMORY)
        with run.workers() as workers:
            run.wait_for_jobs(_JOBS_BEFORE_MEMORY, workers)
            session.note(contender, "celery app memory", sum(proportional_megabytes(each.pid) for each in workers))


def _celery(celery: Contender, pool: Pool, prefetch: int, ack: str) -> Contender:
    worker = celery_worker(pool.celery_pool, pool.concurrency, prefetch)
    if pool.celery_pool == "gevent":
        celery = celery.needing("gevent")
    return replace(celery, worker=worker, variables={"BENCH_CASE": pool.case, "BENCH_ACK": ack})


def _rate(session: Session, contender: Contender, jobs: int) -> float:
    jobs = session.size(jobs, jobs // 3)
    with session.run(contender) as run:
        run.answers("fill", jobs)
        with run.workers() as workers:
            return steady_rate(run, workers, jobs, session.size(3, 2))


def _takes_part(contender: Contender) -> bool:
    return contender.store == "redis" and contender.name in ("rota", "celery")


MEASURES = (
    *(Measure("celery", partial(act, pool), _takes_part, rounds=1) for pool in POOLS),
    Measure("celery-app", application, lambda each: each.store != "sqlite" and each.name in ("rota", "celery")),
)
