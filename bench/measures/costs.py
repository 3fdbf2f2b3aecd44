"""The jobs per second and the CPU time of an empty job that uses one feature."""

from __future__ import annotations

from dataclasses import replace

from bench.cases import steady_cost
from bench.contenders import Contender
from bench.costs import FEATURES, figure
from bench.session import Measure, Session, is_rota
from bench.workers import Broken


def act(session: Session, contender: Contender) -> None:
    for name, feature in FEATURES.items():
        if contender.store not in feature.stores:
            continue
        jobs = session.size(feature.jobs, feature.jobs // 5)
        with session.run(_with_feature(contender, name)) as run:
            run.answers("fill", jobs)
            with run.workers() as workers:
                jobs_per_second, cpu = steady_cost(run, workers, jobs, seconds=0.3 if session.quick else 1.5)
                if errors := run.last_words():
                    raise Broken(f"the worker logged errors for the feature {name!r}{errors}")
        session.note(contender, figure(name, "rate"), jobs_per_second)
        session.note(contender, figure(name, "cpu"), cpu * 1e6)


def _with_feature(rota: Contender, name: str) -> Contender:
    worker = ("{bin}/python", "-m", "rota", "worker", "--app", "peer_rota_costs:app", "--log-level", "error")
    return replace(rota, adapter="peer_rota_costs", worker=(*worker, "--queues", "default"), variables={"BENCH_FEATURE": name})


MEASURE = Measure("costs", act, is_rota, rounds=1)
