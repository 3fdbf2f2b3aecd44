"""Rota against itself: with more jobs queued, and with a second worker.

What is compared is measured back to back: within minutes a shared machine changes its speed by more than is looked for here.
"""

from __future__ import annotations

from bench.contenders import Contender
from bench.measures.throughput import FEW, MANY, drain
from bench.session import Measure, Session, is_rota

HEAPS = 200_000
DRAINS = {"few queued": (FEW, 1), "many queued": (MANY, 1), "many queued, two workers": (MANY, 2)}
"""Jobs and workers, by figure."""


def many(session: Session, contender: Contender) -> None:
    """In opposite order every other round; all are noted or none, so that the samples stay pairs."""
    rounds = len(session.samples.get((contender.store, "few queued", contender.name), ()))
    rates = {figure: _drained(session, contender, *DRAINS[figure]) for figure in (reversed(DRAINS) if rounds % 2 else DRAINS)}
    for figure, rate in rates.items():
        session.note(contender, figure, rate)


def heaps(session: Session, contender: Contender) -> None:
    if not session.quick:
        before, between, after = (_drained(session, contender, jobs) for jobs in (FEW, HEAPS, FEW))
        session.note(contender, "heaps queued", between)
        session.note(contender, "few queued, around the heaps", (before + after) / 2)


def _drained(session: Session, contender: Contender, jobs: int, workers: int = 1) -> float:
    with session.run(contender) as run:
        return drain(run, jobs, workers)


MEASURES = (Measure("scaling", many, is_rota, quick=True), Measure("scaling", heaps, is_rota))
