"""A job with a Pydantic argument and a log line: the same work on each tuned library, and Rota's other set-ups apart."""

from __future__ import annotations

import time
from dataclasses import replace

from bench.contenders import Contender
from bench.session import Measure, Session, is_rota, rate
from bench.usage import cpu_seconds
from bench.workers import Broken, Run

BEST_KNOWN = ("celery", "dramatiq")
FASTEST = {"postgres": ("pgqueuer", "pgqrs"), "redis": ("mayu", "taskiq"), "sqlite": ("huey", "tinyjobs")}
"""The peers that run the most empty jobs."""
ENQUEUES = 2_000
_MARGIN = 200
"""Jobs at each end of the backlog that are not timed."""


def same_work(session: Session, contender: Contender) -> None:
    """Rota gets one slot, as its peers get one thread: these jobs never wait, so more threads only compete for the GIL."""
    flags = ("--concurrency", "1") if is_rota(contender) else ()
    _note_costs(session, _tuned(contender, *flags), "ordinary", lines_per_job=1)


def untuned(session: Session, rota: Contender) -> None:
    worker = ("{bin}/python", "-m", "rota", "worker", "--app", "ordinary_rota_untuned:app")
    setup = replace(rota.needing("pydantic"), adapter="ordinary_rota_untuned", worker=worker)
    _note_costs(session, setup, "ordinary untuned", lines_per_job=2)


def handlers(session: Session, rota: Contender) -> None:
    """The same work on eight slots, with a plain `StreamHandler` and with the handler of `rota worker`."""
    jobs = ENQUEUES + _backlog(session)
    for handler in ("stream", "rota"):
        setup = replace(_tuned(rota, "--concurrency", "8"), variables={"BENCH_HANDLER": handler})
        with session.run(setup) as run:
            run.answers("fill", jobs)
            per_second, _ = _drain(run, jobs, lines_per_job=1)
        session.note(rota, f"ordinary {handler} handler", per_second)


def bare(session: Session, rota: Contender) -> None:
    """The work alone, in a loop: the limit for one interpreter."""
    with session.run(_tuned(rota)) as run:
        session.note(rota, "ordinary bare", rate(run.answers("bare", _backlog(session))))


def _tuned(contender: Contender, *flags: str) -> Contender:
    """Return the contender with the ordinary job, its settings for empty jobs, and more flags for its worker."""
    adapter = f"ordinary_{contender.name}"
    worker = (part.replace(contender.adapter, adapter) for part in contender.worker)
    return replace(contender.needing("pydantic"), adapter=adapter, worker=(*worker, *flags))


def _backlog(session: Session) -> int:
    """Return the number of jobs that a fast library gets after the timed enqueues."""
    return session.size(20_000, 2_000)


def _note_costs(session: Session, contender: Contender, figure: str, lines_per_job: int) -> None:
    with session.run(contender) as run:
        (sent,) = run.answers("enqueue", jobs := ENQUEUES)
        if not contender.slow:
            run.answers("fill", more := _backlog(session))
            jobs += more
        per_second, cpu = _drain(run, jobs, lines_per_job)
    session.note(contender, figure, per_second)
    session.note(contender, f"{figure} worker", cpu * 1e6)
    session.note(contender, f"{figure} enqueue", sent["cpu"] / ENQUEUES * 1e6)


def _drain(run: Run, jobs: int, lines_per_job: int) -> tuple[float, float]:
    """Return the jobs per second and the worker's CPU seconds per job. Raises `Broken` if its log is not as stated."""
    with run.workers() as workers:
        first, last = (
            (run.wait_for_jobs(count, workers), time.monotonic(), cpu_seconds(workers[0].pid))
            for count in (_MARGIN, jobs - _MARGIN)
        )
    log = (run.folder / "worker.log").read_bytes()
    if log.count(b"order 1") < jobs - _MARGIN:
        raise Broken("the jobs' log lines are missing")
    if (lines := round(log.count(b"\n") / run.started())) != lines_per_job:
        raise Broken(f"the worker logged {lines} lines per job instead of {lines_per_job}{run.last_words()}")
    ran, seconds, cpu = (after - before for before, after in zip(first, last, strict=True))
    return ran / seconds, cpu / ran


MEASURES = (
    Measure("ordinary", same_work, lambda contender: contender.name in ("rota", *BEST_KNOWN, *FASTEST[contender.store])),
    Measure("ordinary", untuned, is_rota),
    Measure("ordinary", handlers, is_rota),
    Measure("ordinary", bare, is_rota),
)
