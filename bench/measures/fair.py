"""Throughput with fairness keys: many keys against one, and one against none."""

from __future__ import annotations

from bench.cases import case, steady_rate
from bench.contenders import Contender
from bench.session import Measure, Session, is_rota


def act(session: Session, contender: Contender) -> None:
    # One key runs before and after the others, because the machine's speed drifts.
    before, many, none, after = (_rate(session, contender, keys) for keys in (1, 10_000, 0, 1))
    one = (before + after) / 2
    session.note(contender, "keys10000", many / one)
    session.note(contender, "keys1", one / none)


def _rate(session: Session, contender: Contender, keys: int) -> float:
    jobs = session.size(30_000, 10_000)
    with session.run(case(contender, "empty")) as run:
        run.answers("fill_keys", jobs, keys)
        with run.workers() as workers:
            return steady_rate(run, workers, jobs, session.size(4, 2))


MEASURE = Measure("fair", act, is_rota, rounds=1)
