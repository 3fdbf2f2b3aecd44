"""Counts and scans jobs in Redis, at a bounded cost.

A scan in id order goes from the newest job to the oldest, and starts below the id `before`. With `oldest_first`, the scan goes
the other way, and starts above `before`.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence

from msgspec import msgpack

from rota._utils.clock import Micros
from rota.model import FINAL, Filter, State
from rota.model.queries import ScanStep, TextFilter, TextPattern
from rota.stores.redis.client import MAX_PER_SCRIPT, Client, batched
from rota.stores.redis.records import canonical_id, compact_id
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
_scheduled = msgpack.Decoder(list[tuple[str, str, bool]]).decode
_text_reply = msgpack.Decoder(tuple[int, int, str | None, list[str]]).decode
_PUNCTUATION = re.compile(r"[][^$()%.*+?-]")
"""The characters that are special in a Lua pattern, where `%` escapes them."""
_index_page = msgpack.Decoder(tuple[list[str], str | None]).decode
_ids = msgpack.Decoder(list[str]).decode


def scan(
    client: Client, which: Filter, before: str | None, oldest_first: bool, attempted: bool
) -> Iterator[tuple[list[str], set[str]]]:
    """Yield each batch of examined ids, with the set of ids in it that match.

    The scan goes through all jobs while many of them match. After the first batch with few matches, it changes to the state
    indexes, unless the indexes are too large.
    """
    argument = _argument(which, attempted)
    step = _FIRST_STEP
    may_use_indexes = which != Filter()
    while True:
        given_ids = None  # the script then takes the next `step` ids of all jobs
        ids, matching = _scanned(client.run("scan", argument, before, step, given_ids, oldest_first))
        yield ids, set(matching)
        if len(ids) < step:
            return
        before, step = ids[-1], MAX_PER_SCRIPT
        if may_use_indexes and _DENSE * len(matching) < len(ids):
            may_use_indexes = False
            if (states := _indexed_states(client, which)) is not None:
                break
    for batch in batched(_indexed(client, states, which, before, oldest_first)):
        start = scan_count = None  # the script needs neither when it is given the ids
        _, matching = _scanned(client.run("scan", argument, start, scan_count, batch))
        yield batch, set(matching)


def scan_text(
    client: Client, which: Filter, text: TextFilter, before: str | None, oldest_first: bool, attempted: bool
) -> Iterator[ScanStep]:
    """Search the texts of jobs, and yield the result of each step.

    The jobs come from the state indexes if the filter has states and their indexes are small enough. Otherwise all jobs are
    scanned.
    """
    argument = _argument(which, attempted)
    patterns = [_lua_pattern(each) for each in text.patterns]
    states = _indexed_states(client, which) if which.states else None
    use_indexes = states is not None
    ids_left = [] if states is None else _indexed(client, states, which, before, oldest_first)
    while ids_left or not use_indexes:
        batch = ids_left[:MAX_PER_SCRIPT] if use_indexes else None  # without ids, the script continues from `before`
        reply = client.run("scan_text", argument, before, MAX_PER_SCRIPT, batch, oldest_first, patterns, text.keeps_escaped)
        # The script examines only a part of the page if the texts are long. `before` becomes the last id that it examined.
        page_size, examined, before, ids = _text_reply(reply)
        if before is not None:
            yield ScanStep(list(map(canonical_id, ids)), examined, canonical_id(before))
        has_finished_last_page = examined == page_size and page_size < MAX_PER_SCRIPT
        if has_finished_last_page:
            return
        ids_left = ids_left[examined:]


def scan_scheduled(client: Client, which: Filter, after: tuple[Micros, str] | None) -> Iterator[tuple[Micros, str, bool]]:
    """Yield the due time and id of each scheduled job after the position `after`, and whether the job matches the filter."""
    score = id = None  # the last index entry that was read, after which the script continues
    if after is not None:
        after_due, after_id = after
        score = str(after_due)
        id = compact_id(after_id)
        # A score is a double, which rounds a due time that is centuries away. Round `after` in the same way, so that it can be
        # compared with the positions below.
        after = int(float(score)), after_id
    while True:
        found = _scheduled(client.run("scan_scheduled", _argument(which, attempted=False), score, id, _FIRST_STEP))
        for score, id, matches in found:
            position = int(float(score)), canonical_id(id)
            if after is None or position > after:  # the script repeats some jobs if the last one has moved
                after = position
                yield *position, matches
        if len(found) < _FIRST_STEP:
            return


def _argument(which: Filter, attempted: bool) -> tuple[object, ...]:
    """Return the filter as scripts take it: [states, queue, task, key, worker, attempted].

    A scan does not test the key or the worker, so both are `None`.
    """
    return [state.value for state in which.states] or None, which.queue, which.task, None, None, attempted


def _lua_pattern(pattern: TextPattern) -> tuple[str, bool]:
    """Return the pattern for Lua's `string.find`, and whether the pattern is plain text.

    A pattern is plain text if none of its characters has alternatives.
    """
    if all(len(each) == 1 for each in pattern):
        return "".join(pattern), True
    return "".join(_any_of(each) if len(each) > 1 else _PUNCTUATION.sub(r"%\g<0>", each) for each in pattern), False


def _any_of(letters: str) -> str:
    """Return a Lua pattern for one of these letters.

    A Lua character class matches one byte, so the class is repeated for letters that have several bytes in UTF-8.
    """
    shortest, *_, longest = sorted(len(each.encode()) for each in letters)
    return f"[{letters}]" * shortest + f"[{letters}]?" * (longest - shortest)


def _indexed(client: Client, states: list[State], which: Filter, before: str | None, oldest_first: bool) -> list[str]:
    """Return the ids in the indexes of these states that follow `before`, in the order of the scan."""
    ids = {id for page in index_pages(client, states, which.queue) for id in page}
    if oldest_first:
        return sorted(id for id in ids if before is None or id > before)
    return sorted((id for id in ids if before is None or id < before), reverse=True)


def _indexed_states(client: Client, which: Filter) -> list[State] | None:
    """Return the states that may have matching jobs, in life cycle order; `None` if their indexes are too large."""
    stored, _ = stats.counters(client)
    wanted = which.states or tuple(State)
    # The wanted states that have a counter for the filter's queue and task.
    states_to_read = {
        state
        for queue, task, state in stored
        if state in wanted and which.queue in (None, queue) and which.task in (None, task)
    }
    # If one unfinished state is read, all wanted ones are: a job may move between them while the indexes are read.
    if not FINAL.issuperset(states_to_read):
        states_to_read.update(state for state in wanted if state not in FINAL)
    # Queued jobs count only if they are in the filter's queue. For other states, the jobs of all queues count. That may
    # overestimate the held jobs, which `index_pages` also reads by queue.
    size = sum(
        jobs
        for (queue, _, state), jobs in stored.items()
        if state in states_to_read and (state is not State.QUEUED or which.queue in (None, queue))
    )
    return [state for state in State if state in states_to_read] if size <= _MAX_INDEX_SIZE else None


def index_pages(client: Client, states: Iterable[State], queue: str | None) -> Iterator[list[str]]:
    """Yield pages of the ids in the indexes of these states. `queue` restricts only the queued and held jobs."""
    for state in states:
        if state is State.RUNNING:
            for worker in _ids(client.run("worker_ids")):
                running = client.send(b"HKEYS", client.key(f"running:{worker}"))
                assert isinstance(running, list)
                yield [id.decode() for id in running]
        elif state is State.HELD:
            yield from held_pages(client, _waitlist_names(client, state, queue))
        elif state is State.QUEUED:
            yield from _waitlist_pages(client, state, _waitlist_names(client, state, queue))
        else:
            yield from _pages(client, f"finished:{state.value}" if state in FINAL else "scheduled")


def held_pages(client: Client, names: Iterable[str]) -> Iterator[list[str]]:
    """Yield pages of the ids in these held waitlists. Most are short, so one call tries to read many."""
    for batch in batched(names):
        ids = _ids(client.run("held_ids", batch, _INDEX_PAGE))
        if len(ids) < _INDEX_PAGE:
            yield ids
        else:
            yield from _waitlist_pages(client, State.HELD, batch)


def _waitlist_pages(client: Client, state: State, names: Sequence[str]) -> Iterator[list[str]]:
    for _, key in stats.waitlists(client, state.value, names):
        yield from _pages(client, key)


def _pages(client: Client, key: str) -> Iterator[list[str]]:
    ids, score = _index_page(client.run("index_page", key, None, None, _INDEX_PAGE))
    yield ids
    while len(ids) == _INDEX_PAGE:
        ids, score = _index_page(client.run("index_page", key, score, ids[-1], _INDEX_PAGE))
        yield ids


def _waitlist_names(client: Client, state: State, queue: str | None) -> list[str]:
    return [name for name in stats.names(client, state.value) if queue in (None, name.partition("\0")[0])]
