"""A job as the manual advises to write it, on a worker without tuning, beside the best-known and the fastest peers."""

from __future__ import annotations

import time
from dataclasses import replace

from bench.contenders import Contender
from bench.session import Measure, Session
from bench.usage import cpu_seconds
from bench.workers import Broken

WORKERS = {
    "rota": "python -m rota worker --app ordinary_rota:app",
    "dramatiq": "dramatiq ordinary_dramatiq --processes 1",
    "celery": "celery --app ordinary_celery worker --concurrency 2 --loglevel INFO",
}
"""The libraries that run with their default settings."""
FASTEST = {"postgres": ("pgqueuer", "pgqrs"), "redis": ("mayu", "taskiq"), "sqlite": ("huey", "tinyjobs")}
"""The peers that run the most empty jobs. They keep their tuned settings."""
ENQUEUES = 2_000
_MARGIN = 200
"""Jobs at each end of the backlog that are not timed."""


def act(session: Session, contender: Contender) -> None:
    with session.run(_with_ordinary_job(contender)) as run:
        (sent,) = run.answers("enqueue", jobs := ENQUEUES)
        if not contender.slow:
            run.answers("fill", more := session.size(10_000, 2_000))
            jobs += more
        with run.workers() as workers:
            first, last = (
                (run.wait_for_jobs(count, workers), time.monotonic(), cpu_seconds(workers[0].pid))
                for count in (_MARGIN, jobs - _MARGIN)
            )
        if (run.folder / "worker.log").read_bytes().count(b"order 1") < jobs - _MARGIN:
            raise Broken("the jobs' log lines are missing")
    ran, seconds, cpu = (after - before for before, after in zip(first, last, strict=True))
    session.note(contender, "ordinary", ran / seconds)
    session.note(contender, "ordinary worker", cpu / ran * 1e6)
    session.note(contender, "ordinary enqueue", sent["cpu"] / ENQUEUES * 1e6)


def _with_ordinary_job(contender: Contender) -> Contender:
    adapter = f"ordinary_{contender.name}"
    if contender.name in WORKERS:
        worker = tuple(f"{{bin}}/{WORKERS[contender.name]}".split())
    else:
        worker = tuple(part.replace(contender.adapter, adapter) for part in contender.worker)
    return replace(contender.needing("pydantic"), adapter=adapter, worker=worker, variables={"BENCH_ACK": "early"})


MEASURE = Measure("ordinary", act, lambda contender: contender.name in (*WORKERS, *FASTEST[contender.store]))
