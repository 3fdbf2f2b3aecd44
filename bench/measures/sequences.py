"""Ordered jobs, in many short sequences and in one long one, against Procrastinate's locks."""

from __future__ import annotations

import time

from bench.contenders import Contender
from bench.session import Measure, Session, rate
from bench.usage import cpu_seconds, server_pid
from bench.workers import Broken, Run


def act(session: Session, contender: Contender) -> None:
    shapes = {"many sequences": (session.size(20_000, 1_000), 5), "one sequence": (1, session.size(50_000, 1_000))}
    for figure, (sequences, length) in shapes.items():
        with session.run(contender) as run:
            session.note(contender, f"{figure} enqueue", rate(run.answers("fill_sequences", sequences, length)))
            run.place.run(*contender.once_queued)
            jobs_per_second, cpu = _drain(run, sequences * length, seconds=session.size(4, 1))
        session.note(contender, figure, jobs_per_second)
        session.note(contender, f"{figure} cpu", cpu * 1e3)


def _drain(run: Run, jobs: int, seconds: float) -> tuple[float, float]:
    """Run a backlog for at most `seconds`. Return the jobs per second, and the worker's and server's CPU seconds per job."""
    server = server_pid(run.place)
    with run.workers() as workers:
        run.wait_for_jobs(1, workers, pause=0.001)
        pids = [workers[0].pid, *(() if server is None else (server,))]
        cpu_before, before, start = sum(map(cpu_seconds, pids)), run.started(), time.monotonic()
        run.wait_until(lambda: run.started() >= jobs or time.monotonic() >= start + seconds, workers)
        done, took = run.started() - before, time.monotonic() - start
        cpu = sum(map(cpu_seconds, pids)) - cpu_before
    if not done:
        raise Broken(f"no job followed the first within {seconds} s")
    return done / took, cpu / done


MEASURE = Measure("sequences", act, lambda contender: contender.name in ("rota", "procrastinate"), rounds=2)
