"""How fast a worker deletes jobs past their retention, as a multiple of how fast it runs jobs."""

from __future__ import annotations

import time

from bench.cases import case, steady_rate
from bench.contenders import Contender
from bench.session import Measure, Session, is_rota

SHORTEST_RETENTION = 3
"""Seconds for which a worker keeps succeeded jobs whatever its settings."""
FINISHED = {
    "redis": """
        local jobs = 0
        for _, count in ipairs(redis.call('hvals', '{rota}:counts')) do jobs = jobs + count end
        return jobs
    """
}
FINISHED["postgres"] = FINISHED["sqlite"] = "select coalesce(sum(jobs), 0) from rota_finished_counts"


def act(session: Session, contender: Contender) -> None:
    jobs = session.size(100_000, 30_000)
    with session.run(case(contender, "empty")) as run:
        run.answers("fill", jobs)
        with run.workers() as workers:
            run_rate = steady_rate(run, workers, jobs, 20)
            run.last_finish(jobs, workers)
        time.sleep(SHORTEST_RETENTION)

        def left() -> int:
            return int(run.place.ask(FINISHED[contender.store]))

        with run.workers(BENCH_KEEP="1") as workers:
            run.wait_until(lambda: left() < jobs, workers)
            before, start = left(), time.monotonic()
            run.wait_until(lambda: left() == 0 or time.monotonic() > start + 6, workers)
            prune_rate = (before - left()) / (time.monotonic() - start)
    session.note(contender, "prune", prune_rate / run_rate)


MEASURE = Measure("prune", act, is_rota, rounds=1)
