"""Finds jobs by filter, in steps that each block the server for a few milliseconds at most.

Three strategies give the same result. `find` tries those that suit the filter, in this order:

- `_find_by_state` reads small state indexes whole, in one step.
- `_scan` scans all jobs, newest first. It is fast when many jobs match.
- `_scan_by_state` scans a state index in steps. It suits an index that is large, but much smaller than the store.

Unique keys have their own index.
"""

from __future__ import annotations

from collections.abc import Iterator
from heapq import nlargest

from msgspec import Struct, msgpack

from rota.model import FINAL, Filter, JobRow, State
from rota.stores.redis import records
from rota.stores.redis.client import MAX_PER_SCRIPT, Client, batched
from rota.stores.redis.records import JobReply
from rota.stores.redis.search.stats import names, waitlists

_MIN_STEP = 50
"""Minimum number of jobs examined per step."""
_MAX_REPLY_BYTES = 8 * 1024 * 1024
"""Maximum bytes of jobs in one reply. A single larger job is still returned."""
_MAX_COUNTERS = 2 * MAX_PER_SCRIPT
"""Maximum number of counters read in one step."""
_ID_SPEEDUP = 4
"""How many times faster it is to read a job's id than to decode the job."""

_found = msgpack.Decoder(tuple[int, str | None, list[JobReply]]).decode
_index_reply = msgpack.Decoder(tuple[list[JobReply] | None, bool, int | None, int | None]).decode
_scan_reply = msgpack.Decoder(tuple[int | None, str, list[str]]).decode
_latest = msgpack.Decoder(tuple[int, list[JobReply]]).decode
_ids = msgpack.Decoder(list[str]).decode


class IndexResult(Struct, frozen=True):
    """The result of reading the state indexes in one step."""

    rows: list[JobRow] | None
    """`None` if the indexes are too large for one step."""
    matching: int | None = None
    """The number of jobs that may match, if known."""
    size: int | None = None
    """The number of ids in the relevant indexes, if known."""


class ScanResult(Struct, frozen=True):
    """The result and position of a scan over all jobs."""

    rows: list[JobRow]
    before: str | None
    """The compact id at which to continue; `None` once the scan is complete."""


def find(client: Client, which: Filter, limit: int, before: str | None, cut: int | None = None) -> list[JobRow]:
    """Implement `Store.find`. If `cut` is given, large values are truncated to about that many bytes.

    A job that matches throughout the search is never missed, however else it changes. The exception is a job whose priority
    changes during a search of very many queued jobs.
    """
    if limit <= 0:
        return []
    compact_before = None if before is None else records.compact_id(before)
    # Every job matches an empty filter, and for a unique key `find.lua` scans the key index. Neither needs the state indexes.
    if which.key is not None or which == Filter():
        return _scan(client, which, limit, compact_before, cut).rows
    indexed = _find_by_state(client, which, limit, compact_before, cut)
    if indexed.rows is not None:
        return indexed.rows
    # `indexed.matching` ignores `before` and the filter's worker. Without those two, it is the number of jobs that match.
    if compact_before is None and indexed.matching is not None and which.worker is None:
        limit = min(limit, indexed.matching)  # avoids scanning for more jobs than exist
    # `_scan_by_state` handles exactly one state, which must not be `held`. The choice below also needs the size of its index.
    if indexed.size is None or len(which.states) != 1 or State.HELD in which.states:
        return _scan(client, which, limit, compact_before, cut).rows
    # Scan all jobs for about as long as a scan of the state's index would take, and then change to that index. If the filter
    # tests only the state, the scan of the index reads only ids, and so takes less time.
    max_scanned = indexed.size if _needs_decoding(which) else indexed.size // _ID_SPEEDUP
    scan = _scan(client, which, limit, compact_before, cut, max_scanned)
    if scan.before is None:
        return scan.rows
    return scan.rows + _scan_by_state(client, which, limit - len(scan.rows), scan.before, cut)


def latest(client: Client, state: State, limit: int, cut: int | None = None) -> list[JobRow]:
    """`Store.latest`."""
    rows: list[JobRow] = []
    offset = 0
    while offset < limit:
        scan_count = min(limit - offset, MAX_PER_SCRIPT)
        count, replies = _latest(client.run("latest", state.value, offset, scan_count, cut))
        rows += map(records.row, replies)
        offset += count
        if count < scan_count:
            break
    return rows


def _scan(
    client: Client, which: Filter, limit: int, before: str | None, cut: int | None, max_scanned: int | None = None
) -> ScanResult:
    """Scan jobs, newest first, until `limit` match or about `max_scanned` have been examined."""
    rows: list[JobRow] = []
    scanned = 0
    # Without a filter every job matches, so a step examines only as many as are wanted. With a filter, the steps grow.
    step = limit if which == Filter() else max(limit, _MIN_STEP)
    while True:
        scan_count = min(step, MAX_PER_SCRIPT)
        seen, last, replies = _found(
            client.run("find", _filter(which), before, scan_count, limit - len(rows), _MAX_REPLY_BYTES, cut)
        )
        rows += map(records.row, replies)
        scanned += seen
        if last is None or len(rows) >= limit:
            return ScanResult(rows, None)
        before = last
        if max_scanned is not None and scanned >= max_scanned:
            return ScanResult(rows, before)
        step = limit - len(rows) if which == Filter() else 4 * step


def _find_by_state(client: Client, which: Filter, limit: int, before: str | None, cut: int | None) -> IndexResult:
    """Read the state indexes in one step, if they are small enough.

    If `_MAX_REPLY_BYTES` truncates the reply, the step is repeated for the older jobs.
    """
    rows: list[JobRow] = []
    while True:
        reply = client.run(
            "find_by_state", _filter(which), before, limit - len(rows), MAX_PER_SCRIPT, _MAX_COUNTERS, _MAX_REPLY_BYTES, cut
        )
        replies, truncated, matching, size = _index_reply(reply)
        if replies is None:
            return IndexResult(None, matching, size)
        rows += map(records.row, replies)
        if not truncated or len(rows) >= limit:
            return IndexResult(rows)
        before = records.compact_id(rows[-1].id)


def _scan_by_state(client: Client, which: Filter, limit: int, before: str, cut: int | None) -> list[JobRow]:
    """Scan one state's indexes in steps for the newest matching ids, and then read those jobs.

    If some jobs no longer match when they are read, the scan is repeated for older ids to replace them.
    """
    rows: list[JobRow] = []
    while len(rows) < limit:
        wanted = limit - len(rows)
        ids = _newest(client, which, wanted, before)
        for batch in batched(ids):
            found = [row for row in records.jobs(client.run("get", batch, cut)) if _matches(row, which)]
            rows += sorted(found, key=lambda row: row.id, reverse=True)
        if len(ids) < wanted:
            break
        before = ids[-1]
    return rows


def _newest(client: Client, which: Filter, limit: int, before: str) -> list[str]:
    """Return the newest `limit` matching ids before `before`, among the jobs in the filter's one state.

    The indexes are not in id order, so they are scanned completely.
    """
    [state] = which.states
    scan_command = "HSCAN" if state is State.RUNNING else "ZSCAN"
    kept: list[str] = []
    floor: str | None = None
    for keys in batched(_indexes(client, which)):
        # The position in `keys` at which the script continues. Lua counts from one.
        key_number: int | None = 1
        cursor = "0"
        while key_number is not None:
            reply = client.run("scan_by_state", _filter(which), scan_command, keys, key_number, cursor, before, floor)
            key_number, cursor, ids = _scan_reply(reply)
            kept += ids
            if len(kept) >= 2 * limit + MAX_PER_SCRIPT:
                # Keep only the newest ids. No id below `floor` can be in the result, so the script leaves those out.
                kept = nlargest(limit, set(kept))
                floor = kept[-1]
    return nlargest(limit, set(kept))


def _indexes(client: Client, which: Filter) -> Iterator[str]:
    """Yield the keys of the indexes for the filter's state."""
    [state] = which.states
    if state in FINAL:
        yield f"finished:{state.value}"
    elif state is State.SCHEDULED:
        yield "scheduled"
    elif state is State.RUNNING:
        for worker in _ids(client.run("worker_ids")):
            yield f"running:{worker}"
    else:
        queues = [which.queue] if which.queue is not None else names(client, "queued")
        yield from (key for _, key in waitlists(client, "queued", queues))


def _filter(which: Filter) -> tuple[object, ...]:
    """Return [states, queue, task, key, worker] as a script argument."""
    return ([state.value for state in which.states] or None, which.queue, which.task, which.key, which.worker)


def _needs_decoding(which: Filter) -> bool:
    """Return whether the filter tests more than a job's state."""
    return (which.queue, which.task, which.worker) != (None, None, None)


def _matches(row: JobRow, which: Filter) -> bool:
    return (
        (not which.states or row.state in which.states)
        and which.queue in (None, row.queue)
        and which.task in (None, row.task)
        and which.worker in (None, row.worker)
    )
