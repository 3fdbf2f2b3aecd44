"""Whether jobs that wait for signals slow down other jobs."""

from __future__ import annotations

from bench.cases import case, steady_rate
from bench.contenders import Contender
from bench.session import Measure, Session, is_rota
from bench.usage import cpu_seconds, server_pid
from bench.valkey import RedisPlace
from bench.workers import Run

PAIRS = 5


def act(session: Session, contender: Contender) -> None:
    """Alternate between two stores, so that a change in the machine's speed affects both."""
    waiting, jobs = session.size(100_000, 2_000), 20_000
    empty_tasks = case(contender, "empty")
    with session.run(empty_tasks) as empty, session.run(empty_tasks) as full:
        full.answers("fill_waiting", waiting)
        with full.workers() as workers:
            full.wait_for_jobs(waiting * 99 // 100, workers)  # threads may lose a count
            full.answers("await_waiting", waiting)
        for run in (empty, full):
            if isinstance(run.place, RedisPlace):
                run.place.rest()
            else:
                # Filling the store left dead rows, which jobs that wait for days would not have.
                run.place.run("vacuum analyze" if contender.store == "postgres" else "analyze")
        for _ in range(session.size(PAIRS, 1)):
            (rate, cpu), (rate_beside, cpu_beside) = _drain(empty, jobs, 0), _drain(full, jobs, waiting)
            session.note(contender, "signals rate", rate_beside / rate)
            session.note(contender, "signals cpu", cpu_beside / cpu)


def _drain(run: Run, jobs: int, waiting: int) -> tuple[float, float]:
    """Run a backlog. Return the jobs per second, and the CPU seconds per job of the worker and the server."""
    run.answers("fill", jobs)
    run.forget_tallies()
    server = server_pid(run.place)
    with run.workers() as workers:
        run.wait_for_jobs(1, workers, pause=0.001)
        pids = [workers[0].pid, *(() if server is None else (server,))]
        cpu, first = -sum(map(cpu_seconds, pids)), run.started()
        rate = steady_rate(run, workers, jobs, 20)
        cpu = (cpu + sum(map(cpu_seconds, pids))) / (run.started() - first)
        run.answers("await_waiting", waiting)
    return rate, cpu


MEASURE = Measure("signals", act, is_rota, rounds=1)
