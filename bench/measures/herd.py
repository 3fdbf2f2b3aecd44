"""The CPU time that one job costs many idle workers together, as a multiple of what it costs a single worker."""

from __future__ import annotations

import time

from bench.cases import case
from bench.contenders import Contender
from bench.session import Measure, Session, is_rota
from bench.usage import cpu_seconds

JOBS_PER_SECOND = 25


def act(session: Session, contender: Contender) -> None:
    session.note(contender, "herd", _cpu(session, contender, session.size(24, 6)) / _cpu(session, contender, 1))


def _cpu(session: Session, contender: Contender, count: int) -> float:
    jobs = session.size(100, 25)
    with session.run(case(contender, "empty")) as run, run.workers(count) as workers:
        run.answers("await_workers", count)
        time.sleep(1)  # a worker registers before its start-up is over
        before = sum(cpu_seconds(worker.pid) for worker in workers)
        run.answers("trickle", jobs, JOBS_PER_SECOND)
        run.wait_for_jobs(jobs, workers)
        return sum(cpu_seconds(worker.pid) for worker in workers) - before


MEASURE = Measure("herd", act, is_rota, rounds=1)
