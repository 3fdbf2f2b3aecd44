"""What idle stored schedules cost a worker, and how soon many that are due together are enqueued."""

from __future__ import annotations

import time

from bench.cases import case
from bench.contenders import Contender
from bench.session import Measure, Session, is_rota
from bench.usage import cpu_seconds
from bench.workers import Broken, Run

BATCH = 10_000
IN_HALF_A_DAY = 43_200


def act(session: Session, contender: Contender) -> None:
    idle, due = session.size(100_000, 1_000), session.size(10_000, 500)
    later = int(time.time()) + IN_HALF_A_DAY
    with session.run(case(contender, "empty")) as run:
        run.answers("save_schedules", 10, 0, later)
        session.note(contender, "schedules few", _idle_cpu(session, run))
        began = time.time()
        for first in range(0, idle, BATCH):
            run.answers("save_schedules", min(BATCH, idle), first, later)
        seconds_per_save = (time.time() - began) / idle
        session.note(contender, "schedules many", _idle_cpu(session, run))
        start = int(time.time() + 2 * due * seconds_per_save + 4)
        run.answers("save_schedules", due, 0, start)
        with run.workers() as workers:
            run.answers("await_workers", 1)
            if time.time() > start:
                raise Broken("the schedules were due before the worker had started")
            time.sleep(start - time.time())
            run.wait_for_jobs(due * 99 // 100, workers)  # threads may lose a count
            run.last_finish(due, workers)
            session.note(contender, "schedules due", time.time() - start)


def _idle_cpu(session: Session, run: Run) -> float:
    """Return a worker's CPU time in percent of a core, over a period that includes a check of the schedules."""
    seconds = session.size(31, 2)
    with run.workers() as [worker]:
        run.answers("await_workers", 1)
        time.sleep(2)
        before = cpu_seconds(worker.pid)
        time.sleep(seconds)
        return (cpu_seconds(worker.pid) - before) / seconds * 100


MEASURE = Measure("schedules", act, is_rota, rounds=1)
