"""Each feature at two sizes on Postgres, through each interface. Steps and messages also run on DBOS."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from bench.contenders import Contender, rota_needs
from bench.features import FEATURES, INTERFACES, WITH_DBOS, figure
from bench.session import Measure, Session, is_rota

_NEEDS = {"http": rota_needs("postgres", "http"), "django": ("django~=6.1.0", *rota_needs("postgres", "django"))}


def act(session: Session, contender: Contender) -> None:
    if not is_rota(contender):
        _time(session, contender, "sync", WITH_DBOS)
        return
    for interface in INTERFACES:
        rota = replace(
            contender,
            adapter="peer_rota_features",
            worker=("{bin}/python", "-c", "import peer_rota_features; peer_rota_features.work()"),
            needs=_NEEDS.get(interface, contender.needs),
            variables={"BENCH_INTERFACE": interface},
        )
        _time(session, rota, interface, FEATURES)


def _time(session: Session, contender: Contender, interface: str, features: Iterable[str]) -> None:
    sizes = {feature: session.size(FEATURES[feature][0], 3) for feature in features}
    with session.run(contender) as run, run.workers():
        for feature, answer in zip(sizes, run.answers("features", *sizes.values()), strict=True):
            for size, nanoseconds in answer.items():
                session.note(contender, figure(feature, interface, size), nanoseconds / 1e6)


MEASURE = Measure("features", act, lambda contender: contender.store == "postgres" and contender.name in ("rota", "dbos"))
