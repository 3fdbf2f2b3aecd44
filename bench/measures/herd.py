"""The CPU time that one job costs many idle workers together, as a multiple of what it costs a single worker."""

from __future__ import annotations

from bench.cases import case
from bench.contenders import Contender
from bench.session import Measure, Session, is_rota
from bench.usage import cpu_seconds
from bench.workers import collect

JOBS_PER_SECOND = 25
WARM_UP = 25


def act(session: Session, contender: Contender) -> None:
    session.note(contender, "herd", _cpu(session, contender, session.size(24, 6)) / _cpu(session, contender, 1))


def _cpu(session: Session, contender: Contender, count: int) -> float:
    jobs = session.size(100, 25)
    with session.run(case(contender, "empty")) as run, run.workers(count) as workers:
        run.answers("await_workers", count)
        # The first jobs are not counted: the client and the last workers are still starting.
        with run.start("trickle", WARM_UP + jobs, JOBS_PER_SECOND) as client:
            first = run.wait_for_jobs(WARM_UP, workers)
            before = sum(cpu_seconds(worker.pid) for worker in workers)
            last = run.wait_for_jobs(WARM_UP + jobs, workers)
            spent = sum(cpu_seconds(worker.pid) for worker in workers) - before
            collect(client, "trickle")
        return spent / (last - first)


MEASURE = Measure("herd", act, is_rota, rounds=1)
