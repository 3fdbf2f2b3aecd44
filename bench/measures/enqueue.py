"""How fast jobs come in: one by one, from 32 coroutines at once, and in bulk. No worker runs meanwhile."""

from __future__ import annotations

from bench.cases import with_limit
from bench.contenders import Contender
from bench.session import Measure, Session, is_rota, rate

CALLERS = 32


def both_ways(session: Session, contender: Contender) -> None:
    """Back to back, since one is held against the other."""
    one_by_one(session, contender)
    if contender.asynchronous:
        many_callers(session, contender)


def one_by_one(session: Session, contender: Contender) -> None:
    with session.run(with_limit(contender)) as run:
        # Where no disk is waited for, so few would be measured for a fifth of a second.
        jobs = session.size(1_000, 500) * (3 if contender.store == "redis" else 1)
        session.note(contender, "enqueue", rate(run.answers("enqueue", jobs)))


def many_callers(session: Session, contender: Contender) -> None:
    # Rota's callers share commits; with so few jobs as the others get it would be measured for a tenth of a second.
    jobs = session.size(9_600, 6_400) if is_rota(contender) else session.size(1_600, 640)
    with session.run(with_limit(contender)) as run:
        session.note(contender, "enqueue async", rate(run.answers("enqueue_async", jobs, CALLERS)))


def bulk(session: Session, contender: Contender) -> None:
    jobs = session.size(20_000, 5_000) if contender.slow else session.size(100_000, 20_000)
    with session.run(with_limit(contender)) as run:
        session.note(contender, "bulk", rate(run.answers("bulk", jobs)))


MEASURES = (
    Measure("throughput", one_by_one, lambda contender: contender.name != "rota async"),
    Measure("enqueue-async", both_ways, rounds=2),
    Measure("bulk", bulk, lambda contender: contender.bulk),
)
