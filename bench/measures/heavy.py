"""A worker's peak memory when large jobs follow small ones, which have taught it to prefetch many."""

from __future__ import annotations

from bench.cases import case
from bench.contenders import Contender
from bench.session import Measure, Session, is_rota
from bench.usage import peak_megabytes

SMALL_JOBS = 5_000
LARGE_BYTES = 2_000_000


def act(session: Session, contender: Contender) -> None:
    large_jobs = session.size(400, 40)
    with session.run(case(contender, "empty")) as run:
        run.answers("fill", SMALL_JOBS)
        run.answers("fill_large", large_jobs, LARGE_BYTES)
        with run.workers() as workers:
            run.wait_for_jobs(SMALL_JOBS + large_jobs, workers)
            session.note(contender, "heavy", peak_megabytes(workers[0].pid))


MEASURE = Measure("heavy", act, is_rota, rounds=1)
