"""Items of a batch per second, against plain jobs."""

from __future__ import annotations

from bench.cases import case, steady_rate
from bench.contenders import Contender
from bench.session import Measure, Session, is_rota


def act(session: Session, contender: Contender) -> None:
    plain, items = (_rate(session, contender, name) for name in ("empty", "batch"))
    session.note(contender, "batch items", items)
    session.note(contender, "batch share", items / plain)


def _rate(session: Session, contender: Contender, name: str) -> float:
    jobs = session.size(20_000, 10_000)
    with session.run(case(contender, name)) as run:
        run.answers("fill", jobs)
        with run.workers() as workers:
            return steady_rate(run, workers, jobs, session.size(4, 2))


MEASURE = Measure("batches", act, is_rota)
