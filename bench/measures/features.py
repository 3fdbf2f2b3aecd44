"""Each feature at two sizes on Postgres, through each interface. Steps, messages and an agent also run on DBOS."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from bench.contenders import Contender, rota_needs
from bench.features import AGENT_TURNS, FEATURES, INTERFACES, WITH_DBOS, figure
from bench.session import Measure, Session, is_rota
from bench.workers import Run

_NEEDS = {"http": rota_needs("postgres", "http"), "django": ("django~=6.1.0", *rota_needs("postgres", "django"))}


def act(session: Session, contender: Contender) -> None:
    if not is_rota(contender):
        _time(session, contender, "sync", WITH_DBOS)
        with session.run(contender) as run:
            _time_agent(session, run, "sync")
        return
    for interface in INTERFACES:
        _time(session, _through(contender, interface, "peer_rota_features"), interface, FEATURES)
        with session.run(_through(contender, interface, "peer_rota_agent")) as run, run.workers():
            _time_agent(session, run, interface)


def _through(rota: Contender, interface: str, adapter: str) -> Contender:
    return replace(
        rota,
        adapter=adapter,
        worker=("{bin}/python", "-c", f"import {adapter}; {adapter}.work()"),
        needs=_NEEDS.get(interface, rota.needs),
        variables={"BENCH_INTERFACE": interface},
    )


def _time(session: Session, contender: Contender, interface: str, features: Iterable[str]) -> None:
    sizes = {feature: session.size(FEATURES[feature][0], 3) for feature in features}
    with session.run(contender) as run, run.workers():
        for feature, answer in zip(sizes, run.answers("features", *sizes.values()), strict=True):
            for size, nanoseconds in answer.items():
                session.note(contender, figure(feature, interface, size), nanoseconds / 1e6)


def _time_agent(session: Session, run: Run, interface: str) -> None:
    (answer,) = run.answers("first_items", *((3, 6) if session.quick else AGENT_TURNS))
    for size, nanoseconds in answer.items():
        session.note(run.contender, figure("agent", interface, size), nanoseconds / 1e6)


MEASURE = Measure("features", act, lambda contender: contender.store == "postgres" and contender.name in ("rota", "dbos"))
