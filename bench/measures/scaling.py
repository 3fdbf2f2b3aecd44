"""Rota against itself: with more jobs queued, and with a second worker.

What is compared is measured back to back: within minutes a shared machine changes its speed by more than is looked for here.
"""

from __future__ import annotations

from bench.contenders import Contender
from bench.measures.throughput import FEW, HEAPS, MANY, drain
from bench.session import Measure, Session, is_rota


def many(session: Session, contender: Contender) -> None:
    for figure, jobs, workers in (("few queued", FEW, 1), ("many queued", MANY, 1), ("many queued, two workers", MANY, 2)):
        session.note(contender, figure, _drained(session, contender, jobs, workers))


def heaps(session: Session, contender: Contender) -> None:
    if not session.quick:
        before, between, after = (_drained(session, contender, jobs) for jobs in (FEW, HEAPS, FEW))
        session.note(contender, "heaps queued", between)
        session.note(contender, "few queued, around the heaps", (before + after) / 2)


def _drained(session: Session, contender: Contender, jobs: int, workers: int = 1) -> float:
    with session.run(contender) as run:
        return drain(run, jobs, workers)


MEASURES = (Measure("scaling", many, is_rota, quick=True), Measure("scaling", heaps, is_rota))
