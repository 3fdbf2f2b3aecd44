"""Chains and fan-ins: their time against Celery's, and how a fan-in's time and memory grow with its size."""

from __future__ import annotations

from dataclasses import replace
from statistics import median

from bench.adapters.tally import SEEN, SENT
from bench.contenders import Contender, celery_worker
from bench.measures.pools import CELERY_SETTINGS
from bench.session import Measure, Session, is_rota
from bench.usage import peak_megabytes
from bench.valkey import RedisPlace
from bench.workers import Broken


def compare(session: Session, contender: Contender) -> None:
    variants = [contender]
    if not is_rota(contender):
        variants = [
            replace(contender, worker=celery_worker("solo", 1, prefetch), variables={"BENCH_ACK": ack})
            for prefetch, ack in CELERY_SETTINGS
        ]
    runs = [_milliseconds(session, _with_workflows(variant)) for variant in variants]
    for figure in runs[0]:
        session.note(contender, figure, *min((run[figure] for run in runs), key=median))


def scale(session: Session, contender: Contender) -> None:
    for size, members in (("small", session.size(10_000, 1_000)), ("large", session.size(100_000, 10_000))):
        for figure, total in _fan_in_costs(session, _with_workflows(contender), members).items():
            session.note(contender, f"{figure} {size} fan-in", total / members)


def _milliseconds(session: Session, contender: Contender) -> dict[str, list[float]]:
    repeats = session.size(3, 1)
    with session.run(contender) as run, run.workers() as workers:
        run.answers("wake")
        run.first_start(workers)
        return {
            figure: [(each["end"] - each["start"]) / 1e6 for each in run.answers(command, size, repeats)]
            for figure, command, size in (("chain", "chain", 100), ("fan-in", "fan_in", 1_000))
        }


def _fan_in_costs(session: Session, contender: Contender, members: int) -> dict[str, float]:
    """Return the microseconds and bytes of one fan-in. Raises `Broken` unless its callback ran once, with every result."""
    with session.run(contender) as run, run.workers() as workers:
        run.answers("wake")
        run.first_start(workers)
        redis = run.place if isinstance(run.place, RedisPlace) else None
        worker_before, server_before = peak_megabytes(workers[0].pid), redis.used() if redis else 0
        (enqueue,) = run.answers("start_fan_in", members)
        run.wait_for_jobs(members + 1, workers)
        run.last_finish(members + 1, workers)
        (slots,) = run.tallies()
        if (run.started(), slots[SENT]) != (members + 1, members):
            raise Broken(f"{run.started()} jobs ran for {members} members, and the callback got {slots[SENT]} results")
        costs = {
            "time": (slots[SEEN] - enqueue["start"]) / 1e3,
            "memory": enqueue["grown"] + (peak_megabytes(workers[0].pid) - worker_before) * 1e6,
        }
        return costs | ({"server memory": redis.used() - server_before} if redis else {})


def _with_workflows(contender: Contender) -> Contender:
    adapter = f"{contender.adapter}_workflows"
    return replace(
        contender, adapter=adapter, worker=tuple(part.replace(contender.adapter, adapter) for part in contender.worker)
    )


MEASURES = (
    Measure("workflows", compare, lambda contender: contender.name in ("rota", "celery"), rounds=1),
    Measure("fan-in", scale, is_rota, rounds=1),
)
