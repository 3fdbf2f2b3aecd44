"""A job as the manual advises to write it, on a worker without tuning."""

from __future__ import annotations

import time
from dataclasses import replace

from bench.contenders import Contender
from bench.session import Measure, Session, is_rota
from bench.usage import cpu_seconds

WORKERS = {
    "rota": "python -m rota worker --app ordinary_rota:app",
    "dramatiq": "dramatiq ordinary_dramatiq --processes 1",
    "celery": "celery --app ordinary_celery worker --concurrency 2 --loglevel INFO",
}
ENQUEUES = 2_000
_MARGIN = 200
"""Jobs at each end of the backlog that are not timed."""


def act(session: Session, contender: Contender) -> None:
    worker = tuple(f"{{bin}}/{WORKERS[contender.name]}".split())
    setup = replace(contender, adapter=f"ordinary_{contender.name}", worker=worker, variables={"BENCH_ACK": "early"})
    with session.run(setup) as run:
        (sent,) = run.answers("enqueue", jobs := ENQUEUES)
        if is_rota(contender):
            run.answers("fill", more := session.size(10_000, 2_000))
            jobs += more
        with run.workers() as workers:
            first, last = (
                (run.wait_for_jobs(count, workers), time.monotonic(), cpu_seconds(workers[0].pid))
                for count in (_MARGIN, jobs - _MARGIN)
            )
    ran, seconds, cpu = (after - before for before, after in zip(first, last, strict=True))
    session.note(contender, "ordinary", ran / seconds)
    session.note(contender, "ordinary worker", cpu / ran * 1e6)
    session.note(contender, "ordinary enqueue", sent["cpu"] / ENQUEUES * 1e6)


MEASURE = Measure("ordinary", act, lambda contender: contender.name in WORKERS)
