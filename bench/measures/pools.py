"""Rota and Celery on Redis, pool against pool: threads and coroutines for I/O, and child processes."""

from __future__ import annotations

from dataclasses import dataclass, replace
from functools import partial

from bench.cases import case, steady_rate
from bench.contenders import Contender, celery_worker
from bench.session import Measure, Session, is_rota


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


def act(pool: Pool, session: Session, contender: Contender) -> None:
    if is_rota(contender):
        jobs, configured = pool.rota_jobs, case(contender, pool.case, "--concurrency", str(pool.concurrency))
    else:
        worker = celery_worker(pool.celery_pool, pool.concurrency)
        jobs, configured = pool.celery_jobs, replace(contender, worker=worker, variables={"BENCH_CASE": pool.case})
    jobs = session.size(jobs, jobs // 2)
    with session.run(configured) as run:
        run.answers("fill", jobs)
        with run.workers() as workers:
            session.note(contender, pool.case, steady_rate(run, workers, jobs, session.size(3, 2)))


def _takes_part(contender: Contender) -> bool:
    return contender.store == "redis" and contender.name in ("rota", "celery")


MEASURES = tuple(Measure("celery", partial(act, pool), _takes_part, rounds=1) for pool in POOLS)
