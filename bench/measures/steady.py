"""Jobs that arrive one at a time at idle workers: their cost, also beside a long transaction, and the delay of `wait()`."""

from __future__ import annotations

import statistics
import time
from array import array
from contextlib import ExitStack

import psycopg

from bench.contenders import Contender
from bench.session import Measure, Session, is_rota
from bench.usage import cpu_seconds, server_pid
from bench.workers import Run, Workers, collect

JOBS_PER_SECOND = 200
WORKERS = 2
STEADY = {"BENCH_RATE": str(JOBS_PER_SECOND)}
"""Makes an adapter's `ping` enqueue at this rate, and its task record each latency."""
BATCH = 50_000


def steady(session: Session, contender: Contender) -> None:
    with session.run(contender) as run, run.workers(WORKERS, **STEADY) as workers:
        cpu, latency = _trickle(session, run, workers)
    session.note(contender, "steady cpu", sum(cpu.values()))
    session.note(contender, "steady latency", latency)
    for part, spent in cpu.items():
        session.note(contender, f"steady cpu {part}", spent)


def snapshot(session: Session, contender: Contender) -> None:
    with ExitStack() as stack:
        run = stack.enter_context(session.run(contender))
        workers = stack.enter_context(run.workers(WORKERS, **STEADY))
        other = stack.enter_context(psycopg.connect(run.place.url))
        finished = 0
        for jobs in (0, 300_000, 1_000_000) if is_rota(contender) else (0, 300_000):
            if jobs:
                other.execute(
                    "select txid_current()" if finished else "set transaction isolation level repeatable read; select 1"
                )
            while finished < session.size(jobs, jobs // 100):
                batch, before = session.size(BATCH, BATCH // 50), run.started()
                run.answers("bulk", batch)
                run.wait_for_jobs(before + batch * 99 // 100, workers)  # threads may lose a count
                finished += batch
            cpu, latency = _trickle(session, run, workers)
            session.note(contender, f"snapshot latency {jobs}", latency)
            session.note(contender, f"snapshot cpu {jobs}", cpu["server"])


def waiting(session: Session, contender: Contender) -> None:
    with session.run(contender) as run, run.workers():
        for kind in ("wait", "await_"):
            session.note(contender, kind, *(answer["delay"] / 1e6 for answer in run.answers(kind, session.size(15, 3))))


def _trickle(session: Session, run: Run, workers: Workers) -> tuple[dict[str, float], float]:
    """Return the microseconds of CPU time per job by part, and the median latency in milliseconds."""
    log = run.folder / "latencies"
    log.touch()
    parts = {"workers": [worker.pid for worker in workers]} | ({"server": [pid]} if (pid := server_pid(run.place)) else {})
    for jobs in (JOBS_PER_SECOND * 2, JOBS_PER_SECOND * session.size(10, 1)):  # the first round warms up
        time.sleep(1)
        log.write_bytes(b"")
        with run.start("ping", jobs, **STEADY) as producer:
            assert producer.stdout is not None
            producer.stdout.readline()  # it has connected
            before = {name: sum(map(cpu_seconds, pids)) for name, pids in parts.items()}
            [sent] = collect(producer, "ping")
        run.wait_until(lambda jobs=jobs: log.stat().st_size >= 8 * jobs, workers)
    cpu = {name: sum(map(cpu_seconds, pids)) - before[name] for name, pids in parts.items()} | {"producer": sent["cpu"]}
    return {name: spent / jobs * 1e6 for name, spent in cpu.items()}, statistics.median(array("q", log.read_bytes())) / 1e6


MEASURES = (
    Measure("steady", steady, lambda contender: contender.name not in ("taskiq", "tinyjobs", "huey")),
    Measure("snapshot", snapshot, lambda c: c.store == "postgres" and is_rota(c), rounds=1),
    Measure("wait", waiting, is_rota, rounds=1),
)
