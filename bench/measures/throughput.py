"""How many jobs of an empty body are drained a second."""

from __future__ import annotations

import time

from bench.cases import with_limit
from bench.contenders import Contender
from bench.session import Measure, Session, is_rota
from bench.workers import Run

FEW, MANY = 5_000, 20_000
LASTING = 50_000
"""A backlog that lasts a fast library some seconds. A shorter one measures mostly its start."""
FEWER = 3_000
"""What slow peers get instead of a few: to add jobs takes them about as long as to run them."""


def drain(run: Run, jobs: int, workers: int = 1, fill: str = "bulk") -> float:
    """Queue the jobs, start the workers and return the jobs a second.

    Two workers are let go together once each has its first job in hand: one that is still importing measures nothing.
    """
    run.answers(fill, jobs)
    run.place.run(*run.contender.once_queued)
    # The adapter's warm-up jobs are in the queue too.
    jobs += 10
    gate = workers > 1
    with run.workers(workers, gate) as processes:
        if gate:
            run.open_gate(processes)
        start = run.first_start(processes)
        return jobs / (run.last_finish(jobs, processes) - start) * 1e9


def figure(jobs: int, workers: int) -> str:
    return f"throughput {jobs} x{workers}"


def _measure(name: str, jobs: int, workers: int, only_fast: bool = False) -> Measure:
    def act(session: Session, contender: Contender) -> None:
        if session.quick and contender.slow and workers > 1:
            return
        fewer = contender.slow and contender.store == "redis"
        with session.run(with_limit(contender)) as run:
            session.note(contender, figure(jobs, workers), drain(run, FEWER if fewer else jobs, workers))

    return Measure(name, act, lambda contender: not (only_fast and contender.slow))


def _throughput(session: Session, contender: Contender) -> None:
    """Timed to the last job's start, because not every library records a completion."""
    is_fast = contender.store == "redis" or contender.package == "rota"
    jobs = FEWER if contender.slow else session.size(LASTING if is_fast else MANY, FEW)
    with session.run(with_limit(contender)) as run:
        run.answers(contender.fill, jobs)
        run.place.run(*contender.once_queued)
        with run.workers() as workers:
            start = run.first_start(workers)
            started = run.wait_for_jobs(jobs, workers, pause=0.005)
            session.note(contender, "throughput", started / (time.monotonic_ns() - start) * 1e9)


def _coroutines(session: Session, contender: Contender) -> None:
    with session.run(with_limit(contender)) as run:
        session.note(contender, "throughput 20000 x1 async", drain(run, MANY, fill="bulk_coroutines"))


MEASURES = (
    Measure("throughput", _throughput),
    _measure("backlog", FEW, 2),
    _measure("backlog", MANY, 1, only_fast=True),
    _measure("backlog", MANY, 2, only_fast=True),
    Measure("backlog", _coroutines, is_rota),
)
