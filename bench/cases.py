"""Shared steps of the measures that run one task of `adapters/peer_rota_cases.py`."""

from __future__ import annotations

import time
from dataclasses import replace

from bench.contenders import Contender
from bench.usage import cpu_seconds, server_pid
from bench.workers import Broken, Run, Workers


def case(rota: Contender, name: str, *flags: str) -> Contender:
    """Return Rota with the task of the named case, and with more flags for its worker."""
    worker = tuple(part.replace("peer_rota:", "peer_rota_cases:") for part in rota.worker)
    return replace(rota, adapter="peer_rota_cases", worker=(*worker, *flags), variables={"BENCH_CASE": name})


def with_limit(contender: Contender) -> Contender:
    """Return Rota with another task that declares a limit, as in most applications. Other libraries stay as they are."""
    return replace(contender, variables={"BENCH_LIMIT": "1"}) if contender.package == "rota" else contender


def steady_rate(run: Run, workers: Workers, jobs: int, seconds: float) -> float:
    """Return the jobs per second in the middle of a backlog: after its first tenth, for `seconds` or until its last tenth."""
    return _middle(run, workers, jobs, seconds, pids=[])[0]


def steady_cost(run: Run, workers: Workers, jobs: int, seconds: float) -> tuple[float, float]:
    """Return what `steady_rate` does, and the workers' and the server's CPU seconds per job in that time."""
    pids = [worker.pid for worker in workers]
    if (server := server_pid(run.place)) is not None:
        pids.append(server)
    return _middle(run, workers, jobs, seconds, pids)


def _middle(run: Run, workers: Workers, jobs: int, seconds: float, pids: list[int]) -> tuple[float, float]:
    run.wait_for_jobs(1, workers)
    start, before = _next_job(run, workers, jobs, jobs // 10, seconds / 2)
    cpu_before = sum(map(cpu_seconds, pids))
    end, after = _next_job(run, workers, jobs, jobs * 9 // 10, seconds)
    cpu = sum(map(cpu_seconds, pids)) - cpu_before
    if after == before:
        raise Broken(f"all {jobs} jobs ran before the measurement began: this machine needs a larger backlog")
    return (after - before) / (end - start), cpu / (after - before)


def _next_job(run: Run, workers: Workers, jobs: int, count: int, seconds: float) -> tuple[float, int]:
    """Wait until `count` jobs have run or `seconds` have passed. Return the time and the count at the job after that.

    Both ends of a measurement thus coincide with a job, which matters at 20 jobs a second.
    """
    deadline = time.monotonic() + seconds
    while (seen := run.started()) < count and time.monotonic() < deadline:
        time.sleep(0.01)
    if seen < jobs:
        seen = run.wait_for_jobs(seen + 1, workers, pause=0.0005)
    return time.monotonic(), seen
