"""What a worker costs while it has nothing to do: processor, memory, writes to the store, and how often it asks Redis."""

from __future__ import annotations

import time
from itertools import pairwise

import psutil

from bench.contenders import Contender
from bench.session import Measure, Session, is_rota
from bench.stores import Place
from bench.valkey import Heard, RedisPlace
from bench.workers import family


def act(session: Session, contender: Contender) -> None:
    with session.run(contender) as run, run.workers() as processes:
        run.answers("wake")
        run.first_start(processes)
        # What follows a job is not idling. Rota writes the job's history up to ten seconds later.
        time.sleep(session.size(11 if is_rota(contender) else 2, 1))
        members = family(processes[0])
        seconds = _seconds(session, contender)
        used, written = _processor(members), run.place.written()
        heard = _wait(run.place, seconds)
        session.note(contender, "idle cpu", (_processor(members) - used) / seconds * 100)
        session.note(contender, "idle written", run.place.written() - written)
        if contender.store == "redis":
            session.note(contender, "idle commands", len(heard) / seconds)
            if is_rota(contender):
                session.note(contender, "idle pause", _poll_interval(heard, seconds))
        session.note(contender, "memory", sum(member.memory_info().rss for member in members) / 1e6)


def _seconds(session: Session, contender: Contender) -> int:
    """Return how long to watch. Rota gets a minute, which includes its periodic maintenance."""
    if is_rota(contender):
        return session.size(60, 12 if contender.store == "redis" else 3)
    return session.size(10, 3)


def _wait(place: Place, seconds: float) -> list[Heard]:
    """Wait, and answer what was heard meanwhile where that can be."""
    if isinstance(place, RedisPlace):
        return place.overhear(seconds)
    time.sleep(seconds)
    return []


def _poll_interval(heard: list[Heard], seconds: float) -> float:
    """Return the shortest time between two of Rota's polls, each of which lists the queues that have jobs."""
    polls = [each.at for each in heard if each.kind.startswith(b'"smembers"')]
    return min((later - earlier for earlier, later in pairwise(polls)), default=seconds)


def _processor(members: list[psutil.Process]) -> float:
    """Seconds of processor that they have used so far."""
    return sum(sum(member.cpu_times()[:2]) for member in members)


MEASURE = Measure("idle", act, rounds=1)
