"""Reads how long queued and held jobs have waited in Redis, without the time for which a limit's partition was paused."""

from __future__ import annotations

from collections import Counter

from msgspec import msgpack

from rota._utils.clock import Micros
from rota.model import State
from rota.model.queries import LimitWait
from rota.stores.redis.client import MAX_PER_SCRIPT, Client
from rota.stores.redis.search import stats

_held = msgpack.Decoder(tuple[list[tuple[str, str, int, Micros]], str | None]).decode
_queued = msgpack.Decoder(tuple[list[tuple[str, Micros]], Micros | None]).decode


def held_waits(client: Client, now: Micros | None) -> list[LimitWait]:
    """Reads in pages, so the numbers are not a snapshot."""
    paused = Counter[tuple[str, str]]()
    since: dict[tuple[str, str], Micros] = {}
    after = None
    while True:
        waits, after = _held(client.run("held_waits", after, MAX_PER_SCRIPT, now=now))
        for queue, task, jobs, began in waits:
            paused[queue, task] += jobs
            since[queue, task] = min(began, since.get((queue, task), began))
        if after is None:
            return [LimitWait(queue, task, State.HELD, paused[queue, task], began) for (queue, task), began in since.items()]


def queued_waits(client: Client, now: Micros | None) -> list[LimitWait]:
    """Reads only the first jobs of each queue and priority. The jobs that a resume has requeued are usually the oldest."""
    since: dict[tuple[str, str], Micros] = {}
    unread_from: dict[str, Micros] = {}
    for queue, waitlist in stats.waitlists(client, "queued", stats.names(client, "queued")):
        waits, cut_at = _queued(client.run("queued_waits", waitlist, MAX_PER_SCRIPT, now=now))
        for task, began in waits:
            since[queue, task] = min(began, since.get((queue, task), began))
        if cut_at is not None:
            unread_from[queue] = min(cut_at, unread_from.get(queue, cut_at))
    return [
        LimitWait(queue, task, State.QUEUED, paused=0, since=min(began, unread_from.get(queue, began)))
        for (queue, task), began in since.items()
    ]
