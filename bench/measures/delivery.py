"""How much of a concurrency limit a backlog uses, with the store nearby and 2 ms away."""

from __future__ import annotations

from contextlib import nullcontext
from dataclasses import dataclass
from functools import partial

from bench.cases import case, steady_rate
from bench.contenders import Contender
from bench.relay import distant
from bench.session import Measure, Session, is_rota

ROUND_TRIP = 0.002
WORKERS = 2


@dataclass(frozen=True)
class Limited:
    """A task under a limit."""

    figure: str
    case: str
    ideal: float
    """The jobs per second that the limit allows."""
    jobs: int
    far: bool = False
    flags: tuple[str, ...] = ()

    def applies_to(self, contender: Contender) -> bool:
        return is_rota(contender) and not (self.far and contender.store == "sqlite")


CONCURRENCIES = (
    Limited("full", "full", 8 / 0.02, 2_000),
    Limited("full_far", "full", 8 / 0.02, 2_000, far=True),
    Limited("keyed", "keyed", WORKERS * 64 / 0.05, 10_000, flags=("--concurrency", "64")),
)


def act(limited: Limited, session: Session, contender: Contender) -> None:
    with session.run(case(contender, limited.case, *limited.flags)) as run:
        run.answers("fill", limited.jobs)
        route = distant(run.place.url, ROUND_TRIP) if limited.far else nullcontext(run.place.url)
        with route as url, run.workers(WORKERS, BENCH_URL=url) as workers:
            reached = steady_rate(run, workers, limited.jobs, session.size(3, 1))
        session.note(contender, limited.figure, reached / limited.ideal)


MEASURES = tuple(Measure("concurrency", partial(act, limited), limited.applies_to, rounds=1) for limited in CONCURRENCIES)
