"""Counts and scans jobs in Redis, at a bounded cost."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from msgspec import msgpack

from rota.model import FINAL, Filter, State
from rota.stores.redis.client import MAX_PER_SCRIPT, Client, batched
from rota.stores.redis.search import stats

_FIRST_STEP = 200
"""Jobs examined in the first step of a scan."""
_MAX_INDEX_SIZE = 150_000
"""The most ids that a scan reads from state indexes, which are not in id order and so must be read whole."""
_INDEX_PAGE = 5 * MAX_PER_SCRIPT
"""Ids read per script call. That is much cheaper than examining as many jobs."""
_DENSE = 10
"""A scan of all jobs continues while at least one job in this many matches."""

_scanned = msgpack.Decoder(tuple[list[str], list[str]]).decode
_index_page = msgpack.Decoder(tuple[list[str], str | None]).decode
_ids = msgpack.Decoder(list[str]).decode


def scan(
    client: Client, which: Filter, before: str | None, oldest_first: bool, attempted: bool
) -> Iterator[tuple[list[str], set[str]]]:
    """Yield batches of ids and those that match. Scans all jobs while many match, then changes to the state indexes."""
    argument = ([state.value for state in which.states] or None, which.queue, which.task, None, None, attempted)
    step, may_use_indexes = _FIRST_STEP, which != Filter()
    while True:
        ids, matching = _scanned(client.run("scan", argument, before, step, None, oldest_first))
        yield ids, set(matching)
        if len(ids) < step:
            return
        before, step = ids[-1], MAX_PER_SCRIPT
        if may_use_indexes and _DENSE * len(matching) < len(ids):
            may_use_indexes = False
            if (states := _indexed_states(client, which)) is not None:
                break
    indexed = {
        id for ids in index_pages(client, states, which.queue) for id in ids if (id > before if oldest_first else id < before)
    }
    for batch in batched(sorted(indexed, reverse=not oldest_first)):
        yield batch, set(_scanned(client.run("scan", argument, None, None, batch))[1])


def _indexed_states(client: Client, which: Filter) -> list[State] | None:
    """Return the states that may have matching jobs, in life cycle order; `None` if their indexes are too large."""
    stored, _ = stats.counters(client)
    wanted = which.states or tuple(State)
    found = {
        state
        for queue, task, state in stored
        if state in wanted and which.queue in (None, queue) and which.task in (None, task)
    }
    if not FINAL.issuperset(found):  # a job may move between unfinished states while the indexes are read
        found.update(state for state in wanted if state not in FINAL)
    size = sum(
        jobs
        for (queue, _, state), jobs in stored.items()
        if state in found and (state is not State.QUEUED or which.queue in (None, queue))
    )
    return [state for state in State if state in found] if size <= _MAX_INDEX_SIZE else None


def index_pages(client: Client, states: Iterable[State], queue: str | None) -> Iterator[list[str]]:
    for state in states:
        if state is State.RUNNING:
            for worker in _ids(client.run("worker_ids")):
                running = client.send(b"HKEYS", client.key(f"running:{worker}"))
                assert isinstance(running, list)
                yield [id.decode() for id in running]
            continue
        for key in _index_keys(client, state, queue):
            ids, score = _index_page(client.run("index_page", key, None, None, _INDEX_PAGE))
            yield ids
            while len(ids) == _INDEX_PAGE:
                ids, score = _index_page(client.run("index_page", key, score, ids[-1], _INDEX_PAGE))
                yield ids


def _index_keys(client: Client, state: State, queue: str | None) -> list[str]:
    if state in FINAL:
        return [f"finished:{state.value}"]
    if state is State.SCHEDULED:
        return ["scheduled"]
    names = [name for name in stats.names(client, state.value) if queue in (None, name.partition("\0")[0])]
    return [key for _, key in stats.waitlists(client, state.value, names)]
