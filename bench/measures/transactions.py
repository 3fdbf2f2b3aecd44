"""Jobs per second with `@app.transaction`, against jobs that commit by themselves."""

from __future__ import annotations

from dataclasses import replace

from bench.cases import steady_rate
from bench.contenders import Contender
from bench.session import Measure, Session, is_rota


def act(session: Session, contender: Contender) -> None:
    own, declared = (_rate(session, contender, declared) for declared in ("", "1"))
    session.note(contender, "transactions own", own)
    session.note(contender, "transactions declared", declared)
    session.note(contender, "transactions share", declared / own)


def _rate(session: Session, rota: Contender, declared: str) -> float:
    jobs, worker = session.size(20_000, 5_000), tuple(p.replace("peer_rota:", "peer_rota_transactions:") for p in rota.worker)
    contender = replace(rota, adapter="peer_rota_transactions", worker=worker, variables={"BENCH_DECLARED": declared})
    with session.run(contender) as run:
        run.answers("fill", jobs)
        with run.workers() as workers:
            return steady_rate(run, workers, jobs, session.size(4, 2))


MEASURE = Measure("transactions", act, lambda contender: is_rota(contender) and contender.store != "redis")
