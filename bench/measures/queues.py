"""Throughput with the jobs spread over many queues, as a share of the throughput with one queue."""

from __future__ import annotations

from bench.cases import case, steady_rate
from bench.contenders import Contender
from bench.session import Measure, Session, is_rota


def act(session: Session, contender: Contender) -> None:
    # The baseline runs first and last, because the machine's speed drifts.
    before, fifty, thousand, after = (_rate(session, contender, queues) for queues in (1, 50, 1_000, 1))
    baseline = (before + after) / 2
    session.note(contender, "queues50", fifty / baseline)
    session.note(contender, "queues1000", thousand / baseline)


def _rate(session: Session, contender: Contender, queues: int) -> float:
    jobs = session.size(30_000, 10_000)
    with session.run(case(contender, "empty")) as run:
        run.answers("fill_queues", jobs, queues)
        with run.workers() as workers:
            return steady_rate(run, workers, jobs, session.size(4, 2))


MEASURE = Measure("queues", act, is_rota, rounds=1)
