"""A full limit beside plain jobs, while both kinds arrive steadily and the store is 2 ms away."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import replace
from functools import partial

from bench.adapters.workload import ALLOWED, PLAIN, SLOTS, WORKERS, starts
from bench.contenders import Contender
from bench.measures.delivery import ROUND_TRIP
from bench.relay import distant
from bench.session import Measure, Session
from bench.workers import Broken

_CELERY = "celery --app mixed_celery worker --without-gossip --without-mingle --without-heartbeat"
COMMANDS = {
    "rota": f"python -m rota worker --app mixed_rota:app --concurrency {SLOTS} --log-level warning",
    "celery": f"{_CELERY} --queues celery --concurrency {SLOTS}",
    "docket": "python -c 'import mixed_docket; mixed_docket.work()'",
    "dramatiq": f"dramatiq mixed_dramatiq --processes 1 --threads {SLOTS}",
    "flexiq": "flexiq worker --app mixed_flexiq:queue",
    "huey": f"huey_consumer mixed_huey.huey -w {SLOTS} -q -n",
    "mayu": f"mayu worker mixed_mayu:app --mode thread --processes 1 --threads {SLOTS} --log-level WARNING",
    "pgqueuer": "pgq run mixed_pgqueuer:factory",
    "procrastinate": f"procrastinate --log-level=warning --app=mixed_procrastinate.app worker --concurrency={SLOTS}",
}
CELERY_LIMITED = f"{_CELERY} --queues limited --concurrency 2 --prefetch-multiplier 1"
"""The additional worker that alone serves Celery's limited task."""
LIBRARIES = {
    "concurrency": ("rota", "docket", "dramatiq", "flexiq", "huey", "pgqueuer", "procrastinate"),
    "rate": ("rota", "celery", "docket", "dramatiq", "flexiq", "huey", "mayu"),
}
"""The libraries that have each kind of limit."""


def overtakers(numbers: Sequence[int]) -> set[int]:
    """Return the jobs that started while an earlier job waited, which may never have started.

    `numbers` are the jobs in the order of their starts. They were enqueued in the order 0, 1, 2 and so on.
    """
    started: set[int] = set()
    found: set[int] = set()
    oldest_waiting = 0
    for number in numbers:
        if number > oldest_waiting:
            found.add(number)
        started.add(number)
        while oldest_waiting in started:
            oldest_waiting += 1
    return found


def act(limit: str, session: Session, contender: Contender) -> None:
    seconds = session.size(6, 2)
    setup = replace(contender, adapter=f"mixed_{contender.name}", variables={"BENCH_MIXED": limit, "BENCH_ACK": "early"})
    with ExitStack() as stack:
        run = stack.enter_context(session.run(_with_command(setup, COMMANDS[contender.name])))
        url = stack.enter_context(distant(run.place.url, ROUND_TRIP))
        stack.enter_context(run.workers(WORKERS, BENCH_URL=url))
        if contender.name == "celery":
            stack.enter_context(replace(run, contender=_with_command(setup, CELERY_LIMITED)).workers(BENCH_URL=url))
        try:
            (sent,) = run.answers("arrive", seconds)
        except Broken as error:
            raise Broken(f"{error}{run.last_words()}") from None
        everything = starts(run.folder)
    if sent["late"] > seconds / 4:
        raise Broken(f"the producer fell {sent['late']:.1f} s behind")
    measured = [start.number for start in everything if 0 <= start.at - sent["begin"] < seconds]
    limited = [number for number in measured if number != PLAIN]
    session.note(contender, f"mixed {limit}", len(limited) / (ALLOWED * seconds))
    session.note(contender, f"mixed {limit} plain", measured.count(PLAIN) / sent["plain"])
    if limited:
        early = overtakers([start.number for start in everything if start.number != PLAIN])
        session.note(contender, f"mixed {limit} overtaking", sum(number in early for number in limited) / len(limited))


def _with_command(contender: Contender, command: str) -> Contender:
    return replace(contender, worker=tuple(shlex.split(f"{{bin}}/{command}")))


def _has(limit: str, contender: Contender) -> bool:
    return contender.name in LIBRARIES[limit] and contender.store != "sqlite"


MEASURES = tuple(Measure("mixed", partial(act, limit), partial(_has, limit), rounds=1) for limit in LIBRARIES)
