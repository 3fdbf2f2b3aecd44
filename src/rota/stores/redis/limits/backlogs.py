"""Counts the waiting jobs of each fairness key in Redis."""

from __future__ import annotations

from msgspec import msgpack

from rota._utils.clock import Micros
from rota.model import Backlog
from rota.stores.redis.client import MAX_PER_SCRIPT, Client
from rota.stores.redis.search import stats

_counted = msgpack.Decoder(tuple[int, list[tuple[str, int, Micros]], bool]).decode


def backlogs(client: Client, queue: str, limit: int) -> list[Backlog]:
    """`ExtendedStore.backlogs`. Reads in pages, so the counts are not a snapshot."""
    totals: dict[str, Backlog] = {}
    bands, after = _bands(client, queue), ""
    while bands:
        complete, found, ended = _counted(client.run("backlogs", bands[:MAX_PER_SCRIPT], after, MAX_PER_SCRIPT))
        for key, jobs, oldest in found:
            before = totals.get(key, Backlog(key, 0, oldest))
            totals[key] = Backlog(key, before.jobs + jobs, min(before.oldest, oldest))
        bands, after = bands[complete:], "" if ended else found[-1][0]
    return sorted(totals.values(), key=lambda backlog: (-backlog.jobs, backlog.key))[:limit]


def _bands(client: Client, queue: str) -> list[str]:
    """Return the names of a queue's bands, as `prelude/turns.lua` has them."""
    bands = {key for _, key in stats.waitlists(client, "queued", [queue])}
    held = [name for name in stats.names(client, "held") if name.startswith(f"{queue}\0")]
    for _, key in stats.waitlists(client, "held", held):
        start, _, partition = key.split("\0", 2)  # the task is between them
        bands.add(f"{start}\0{partition}")
    return sorted(bands)
