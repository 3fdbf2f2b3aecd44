"""A backlog and single enqueues beside the fastest libraries, some of which need Python 3.13."""

from __future__ import annotations

import time

from bench.cases import with_limit
from bench.contenders import Contender
from bench.measures.throughput import FEW, FEWER, LASTING
from bench.session import Measure, Session, rate


def act(session: Session, contender: Contender) -> None:
    jobs = FEWER if contender.slow else session.size(LASTING, FEW)
    with session.run(with_limit(contender)) as run:
        run.answers("bulk_coroutines" if contender.name == "rota async" else "bulk", jobs)
        with run.workers() as workers:
            start = run.first_start(workers)
            started = run.wait_for_jobs(jobs, workers, pause=0.005)
            session.note(contender, "fastest backlog", started / (time.monotonic_ns() - start) * 1e9)
    if contender.name != "rota async":
        with session.run(with_limit(contender)) as run:
            session.note(
                contender, "fastest enqueue", rate(run.answers("enqueue", 3_000 if contender.store == "redis" else 1_000))
            )


MEASURE = Measure("fastest", act, lambda contender: contender.newer_python)
