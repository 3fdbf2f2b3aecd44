"""Enqueues per second over HTTP, beside a bare route of the same server. No worker runs meanwhile."""

from __future__ import annotations

from dataclasses import replace

from bench.contenders import Contender, rota_needs
from bench.measures.enqueue import CALLERS
from bench.session import Measure, Session, is_rota, rate

FIGURES = ("http bare", "http enqueue", "http idempotent", "http lists")


def act(session: Session, contender: Contender) -> None:
    with session.run(replace(contender, adapter="peer_rota_http", needs=rota_needs(contender.store, "http"))) as run:
        for figure, answer in zip(FIGURES, run.answers("post", session.size(1_920, 640), CALLERS), strict=True):
            session.note(contender, figure, rate([answer]))


MEASURE = Measure("http", act, is_rota)
