"""Reads how long queued and held jobs have waited in Redis, without the time for which a limit's partition was paused."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from msgspec import msgpack

from rota._utils.clock import Micros
from rota.model import State
from rota.model.queries import LimitWait, UnfinishedCount
from rota.stores.redis.client import MAX_PER_SCRIPT, Client, batched
from rota.stores.redis.search import stats
from rota.stores.redis.search.stats import Group


class _Held(NamedTuple):
    """The jobs of one queue and task that some partitions hold."""

    jobs: int
    paused: int
    since: Micros
    ends_paused: bool
    """Whether the last of these partitions is paused."""


_held = msgpack.Decoder(list[tuple[str, str, int, int, Micros, bool]]).decode
_pairs = msgpack.Decoder(list[tuple[str, str]]).decode
_queued = msgpack.Decoder(tuple[list[tuple[str, Micros]], Micros | None]).decode


def has_pauses(client: Client) -> bool:
    """Return whether a partition is paused or has been."""
    return bool(client.send(b"EXISTS", client.key("room_pauses")))


def holding_partitions(client: Client, limit: int | None = None) -> list[tuple[str, str]]:
    return _pairs(client.run("holding_partitions", limit))


def held_waits(client: Client, now: Micros | None) -> list[LimitWait]:
    """Reads in pages, so the numbers are not a snapshot."""
    partitions = {name.split("\0", 2)[2] for name in stats.names(client, "held")}  # a name is queue, task and partition
    return [LimitWait(*group, held.paused, held.since) for group, held in _read_held(client, partitions, now).items()]


def sample_held_counts(client: Client, groups: Mapping[Group, int], limit: int, now: Micros) -> list[UnfinishedCount]:
    """Describe these groups of held jobs from `Store.sample_holding_partitions`.

    Paused partitions are rechecked last. So if the partitions that are rechecked next end in a paused one, the unread ones are
    paused too.
    """
    sample = _read_held(client, (f"{name}\0{key}" for name, key in holding_partitions(client, limit)), now)
    counts = []
    for group, jobs in groups.items():
        held = sample.get(group, _Held(0, 0, now, ends_paused=False))
        unread = max(0, jobs - held.jobs)
        paused = held.paused + unread if held.ends_paused else held.paused
        counts.append(UnfinishedCount(*group, jobs, held.since, overdue=0, paused=min(jobs, paused)))
    return counts


def _read_held(client: Client, partitions: Iterable[str], now: Micros | None) -> dict[Group, _Held]:
    found: dict[Group, _Held] = {}
    for batch in batched(partitions):
        for queue, task, jobs, paused, since, ends_paused in _held(client.run("held_waits", batch, now=now)):
            group = Group(queue, task, State.HELD)
            before = found.get(group, _Held(0, 0, since, ends_paused))
            found[group] = _Held(before.jobs + jobs, before.paused + paused, min(before.since, since), ends_paused)
    return found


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
