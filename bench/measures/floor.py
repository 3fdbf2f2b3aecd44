"""What the store alone allows: Rota's own store object claims and finishes in a bare loop, without worker or bodies.

A worker drains as many jobs right after it, since the machine may be faster at another time.
"""

from __future__ import annotations

from bench.contenders import Contender
from bench.measures.throughput import MANY, drain
from bench.session import Measure, Session, is_rota, rate

BATCHES = (100, 500)


def act(session: Session, contender: Contender) -> None:
    jobs = session.size(MANY, 5_000)
    rates = []
    for batch in BATCHES:
        with session.run(contender) as run:
            run.answers("bulk", jobs)
            rates.append(rate(run.answers("floor", batch)))
    session.note(contender, "floor", max(rates))
    with session.run(contender) as run:
        session.note(contender, "beside the floor", drain(run, jobs))


MEASURE = Measure("floor", act, is_rota)
