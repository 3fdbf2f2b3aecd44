"""Items of a batch per second, against plain jobs."""

from __future__ import annotations

from bench.cases import case, steady_rate
from bench.contenders import Contender
from bench.session import Measure, Session, is_rota

JOBS = {"empty": 100_000, "batch": 40_000}
"""Enough for each rate to be taken over a second or more."""


def act(session: Session, contender: Contender) -> None:
    plain, items = (_rate(session, contender, name) for name in ("empty", "batch"))
    session.note(contender, "batch items", items)
    session.note(contender, "batch share", items / plain)


def _rate(session: Session, contender: Contender, name: str) -> float:
    jobs = session.size(JOBS[name], 10_000)
    with session.run(case(contender, name)) as run:
        run.answers("fill", jobs)
        with run.workers() as workers:
            return steady_rate(run, workers, jobs, session.size(4, 2))


MEASURE = Measure("batches", act, is_rota)
