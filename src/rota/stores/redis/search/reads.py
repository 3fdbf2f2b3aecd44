"""Counts and scans jobs in Redis, at a bounded cost."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain, islice

from msgspec import msgpack

from rota._utils.clock import Micros
from rota.model import FINAL, Filter, State
from rota.model.queries import MAX_ERROR_LENGTH, FailedJob, UnfinishedCount
from rota.stores.redis.client import MAX_PER_SCRIPT, Client, batched
from rota.stores.redis.records import canonical_id, compact_id
from rota.stores.redis.search import stats
from rota.stores.redis.search.stats import Group

_MAX_COUNTED = 10 * MAX_PER_SCRIPT
"""Maximum number of jobs examined for the oldest due times, and again for the overdue counts."""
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
_overdue = msgpack.Decoder(tuple[int, list[tuple[str, str, int]]]).decode
_error_types = msgpack.Decoder(list[tuple[str, str]]).decode
_failures = msgpack.Decoder(tuple[int, list[tuple[str, str, str, Micros, str, str]]]).decode
_ids = msgpack.Decoder(list[str]).decode


def unfinished_counts(client: Client, now: Micros | None) -> list[UnfinishedCount]:
    stored, now = stats.counters(client, now)
    groups = {group: jobs for group, jobs in stored.items() if group.state not in FINAL}
    overdue = _count_overdue(client, {group: jobs for group, jobs in groups.items() if group.state is State.SCHEDULED}, now)
    return [
        UnfinishedCount(each.queue, each.task, each.state, each.jobs, each.oldest, overdue[each.queue, each.task, each.state])
        for each in stats.with_oldest(client, groups, now, _MAX_COUNTED)
    ]


def error_types(client: Client, ids: Sequence[str]) -> dict[str, str]:
    replies = (client.run("error_types", batch) for batch in batched(map(compact_id, ids)))
    return {canonical_id(id): kind for reply in replies for id, kind in _error_types(reply)}


def failures(client: Client, limit: int) -> list[FailedJob]:
    found: dict[str, FailedJob] = {}  # by id, because a new failure shifts the pages
    for offset in range(0, limit, MAX_PER_SCRIPT):
        step = min(limit - offset, MAX_PER_SCRIPT)
        examined, rows = _failures(client.run("failures", offset, step, 4 * MAX_ERROR_LENGTH))
        for id, task, queue, failed_at, kind, error in rows:
            found[id] = FailedJob(canonical_id(id), task, queue, failed_at, kind, error[:MAX_ERROR_LENGTH])
        if examined < step:
            break
    return list(found.values())


def retrying(client: Client, limit: int) -> list[FailedJob]:
    examined = max(limit, MAX_PER_SCRIPT)
    ids = {
        id
        for states in ([State.SCHEDULED], [State.QUEUED, State.HELD])
        for id in islice(chain.from_iterable(_index_pages(client, states, None)), examined)
    }
    return [
        FailedJob(canonical_id(id), task, queue, failed_at, kind, error[:MAX_ERROR_LENGTH])
        for batch in batched(sorted(ids, reverse=True))
        for id, task, queue, failed_at, kind, error in _failures(client.run("retrying", batch, 4 * MAX_ERROR_LENGTH))[1]
    ][:limit]


def _count_overdue(client: Client, scheduled: Mapping[Group, int], now: Micros) -> Counter[tuple[str, str, State]]:
    """Count the due jobs of each group. Those beyond `_MAX_COUNTED` are attributed in proportion to the unexamined jobs."""
    counted: Counter[tuple[str, str, State]] = Counter()
    total = offset = 0
    while scheduled and (offset == 0 or offset < min(total, _MAX_COUNTED)):
        total, rows = _overdue(client.run("count_overdue", offset, MAX_PER_SCRIPT, now=now))
        counted.update({(queue, task, State.SCHEDULED): jobs for queue, task, jobs in rows})
        offset += MAX_PER_SCRIPT
    uncounted = max(0, total - offset)
    unexamined = max(1, sum(scheduled.values()) - offset)
    for group, jobs in scheduled.items():
        counted[group] = min(jobs, counted[group] + round(max(0, jobs - counted[group]) * uncounted / unexamined))
    return counted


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
        id for ids in _index_pages(client, states, which.queue) for id in ids if (id > before if oldest_first else id < before)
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


def _index_pages(client: Client, states: Iterable[State], queue: str | None) -> Iterator[list[str]]:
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
