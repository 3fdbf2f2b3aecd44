"""Job counts, oldest due times and throughput in Redis.

Counters are updated as jobs change, and due times are looked up in the indexes. Throughput reads, in steps, only the jobs that
were enqueued or finished within the window.

A *group* is the jobs of one queue, task and state. One index may contain the jobs of many groups, so a `Search` reads the index
from its start until it has seen a job of each group that it wants. A search has one `Cursor` for each index that it reads.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from msgspec import Struct, msgpack

from rota._utils.clock import Micros
from rota.model import FINAL, Count, State, Throughput
from rota.stores.redis.client import MAX_PER_SCRIPT, Client, batched

_COUNTERS_PER_CALL = 2 * MAX_PER_SCRIPT
"""Counters read per script call."""
_FIRST_STEP = 20
"""Jobs examined in the first step of a search for several groups. That many usually include a job of each group."""
_STEP_GROWTH = 8
"""The factor by which each further step grows."""
_MAX_SCANNED = 100 * MAX_PER_SCRIPT
"""Maximum number of jobs examined from the start of the indexes. `_search_from_end` looks for groups that are still missing."""
_SCANS_PER_CALL = 200
"""Maximum number of indexes that one script call scans."""
_SOONEST: Micros = -(2**62)
"""The due time of a cursor that has not moved yet. It is earlier than that of any job."""


_counts = msgpack.Decoder(tuple[str, list[str], Micros]).decode

_oldest_due = msgpack.Decoder(list[tuple[str | None, Micros | None, list[tuple[str, str, Micros]]]]).decode

_running = msgpack.Decoder(tuple[int, list[tuple[str, str, str, int, Micros]]]).decode

_ids = msgpack.Decoder(list[str]).decode

_names = msgpack.Decoder(list[list[str]]).decode


class Group(NamedTuple):
    """The key of a job counter."""

    queue: str
    task: str
    state: State


class RunningGroup(NamedTuple):
    """A worker's running jobs of one queue and task."""

    worker: str
    queue: str
    task: str
    jobs: int
    oldest: Micros


def with_oldest(client: Client, stored: Mapping[Group, int], now: Micros, max_scanned: int = _MAX_SCANNED) -> list[Count]:
    """Return these counters, each with the oldest due time of its jobs.

    The search examines at most about `max_scanned` jobs from the start of the indexes, and as many again from their end.
    """
    dues = first_dues(client, stored, now, by_task=True, max_scanned=max_scanned)
    if any(group.state is State.RUNNING for group in stored):
        for each in running(client):
            group = Group(each.queue, each.task, State.RUNNING)
            dues[group] = min(each.oldest, dues.get(group, each.oldest))
    return [Count(*group, number, dues.get(group, now)) for group, number in stored.items()]


def running(client: Client) -> list[RunningGroup]:
    """Return the running jobs grouped by worker, queue and task."""
    rows: list[RunningGroup] = []
    workers = _ids(client.run("worker_ids"))
    at = 0
    while at < len(workers):
        workers_read, found = _running(client.run("running", workers[at : at + _SCANS_PER_CALL], MAX_PER_SCRIPT))
        rows += [RunningGroup(*each) for each in found]
        at += workers_read
    return rows


def waitlists(client: Client, kind: str, names: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Yield the name and key of each waitlist (one per priority) with one of these names."""
    for batch in batched(names):
        for name, priorities in zip(batch, _names(client.run("waitlist_priorities", kind, batch)), strict=True):
            yield from ((name, f"{kind}:{priority}:{name}") for priority in priorities)


def names(client: Client, kind: str, limit: int | None = None) -> list[str]:
    """Return the sorted members of the Redis set `kind`, or any `limit` of them.

    The sets "queued" and "held" have the names of waitlists, and "version_groups" has the names of version groups.
    """
    found: set[bytes] = set()
    cursor = b"0"
    while True:
        reply = client.send(b"SSCAN", client.key(kind), cursor, b"COUNT", b"%d" % MAX_PER_SCRIPT)
        assert isinstance(reply, list)
        cursor = reply[0]
        found.update(reply[1])
        if cursor == b"0" or (limit is not None and len(found) >= limit):
            return sorted(name.decode() for name in found)[:limit]


def count_names(client: Client, kind: str) -> int:
    count = client.send(b"SCARD", client.key(kind))
    assert isinstance(count, int)
    return count


def counters(client: Client, now: Micros | None = None) -> tuple[dict[Group, int], Micros]:
    """Return the number of jobs in each group, and the current time."""
    stored: dict[Group, int] = {}
    cursor = ""
    while cursor != "0":
        cursor, values, timestamp = _counts(client.run("counts", cursor or "0", _COUNTERS_PER_CALL, now=now))
        for at in range(0, len(values), 2):
            queue, task, state = values[at].split("\0")
            stored[Group(queue, task, State(state))] = int(values[at + 1])
    return stored, timestamp


class Cursor(Struct):
    """A position in an index that is sorted by due time: the last job examined, or `id=None` before the first step."""

    key: str
    id: str | None = None
    due: Micros = _SOONEST


class Search(Struct):
    """A search for the oldest job of each of several groups, over the indexes that contain them."""

    state: State
    wanted: set[Group] = set()
    """The groups to find. `dues` has the earliest due time seen so far for each of them."""
    cursors: list[Cursor] = []
    step: int = 1
    """The number of jobs to examine in the next step."""
    left: int = _MAX_SCANNED
    """How many more jobs may be examined in each index."""
    dues: dict[Group, Micros] = {}

    @property
    def open(self) -> list[Cursor]:
        """The cursors whose index may still contain an earlier job than those found."""
        if self.left <= 0:
            return []
        if self.wanted - self.dues.keys():
            return self.cursors
        # Every group has been found. An index can still improve a result if its cursor is before the latest of their due times.
        latest_found = max(self.dues.values())
        return [cursor for cursor in self.cursors if cursor.due < latest_found]

    def record(self, group: Group, due: Micros) -> None:
        """Record the due time of a job that the scan found."""
        if group in self.wanted:
            self.dues[group] = min(due, self.dues.get(group, due))

    def grow(self) -> None:
        """Subtract the step that has just run from `left`, and enlarge the next step."""
        self.left -= self.step
        self.step = min(_STEP_GROWTH * self.step, MAX_PER_SCRIPT)

    def may_miss_due_jobs(self, now: Micros) -> bool:
        """Return whether a group is still missing, and a cursor stopped among jobs that are due.

        Queued and held jobs are always due, and finished jobs never are.
        """
        if self.state in FINAL or self.wanted <= self.dues.keys():
            return False
        return any(self.state is not State.SCHEDULED or cursor.due <= now for cursor in self.cursors)

    def found(self) -> dict[Group, Micros]:
        """Return each group's oldest due time.

        A group that was not found gets the earliest due time at which a cursor stopped, which is a lower bound.
        """
        reached = min((cursor.due for cursor in self.cursors if cursor.id is not None), default=None)
        return self.dues if reached is None else dict.fromkeys(self.wanted, reached) | self.dues


def first_dues(
    client: Client, groups: Iterable[Group], now: Micros, by_task: bool, max_scanned: int = _MAX_SCANNED
) -> dict[Group, Micros]:
    """Return the oldest due time of each group. Groups of running jobs are left out.

    Without `by_task`, a group stands for all tasks of a queue and state, and its `task` must be empty.
    """
    searches = _searches(client, groups)
    scanned = 0
    while scanned < max_scanned:
        scans = [(search, cursor) for search in searches.values() for cursor in search.open]
        if not scans:
            break
        for batch in _batches(scans):
            _advance(client, batch, by_task)
        scanned += sum(search.step for search, _ in scans)
        for search in searches.values():
            search.grow()
    dues: dict[Group, Micros] = {}
    for search in searches.values():
        dues |= search.found()
    # `Search.found` gives a missing group the due time at which a cursor stopped. The group would then seem as old as the
    # backlog ahead of it, so look for such groups at the end of their indexes.
    cut_off = [search for search in searches.values() if search.may_miss_due_jobs(now)]
    for search in cut_off:
        dues |= _search_from_end(client, search, by_task, max_scanned // len(cut_off))
    return dues


def _advance(client: Client, scans: Sequence[tuple[Search, Cursor]], by_task: bool) -> None:
    """Move each cursor one step, and record the due times that it passes. A cursor at the end of its index is removed."""
    requested = [(cursor.key, cursor.id, cursor.due if cursor.id else None, search.step) for search, cursor in scans]
    replies = _oldest_due(client.run("oldest_due", requested))
    for (search, cursor), (last_id, last_due, earliest_by_group) in zip(scans, replies, strict=True):
        for queue, task, due in earliest_by_group:
            search.record(Group(queue, task if by_task else "", search.state), due)
        if last_id is None or last_due is None:
            search.cursors.remove(cursor)
        else:
            cursor.id, cursor.due = last_id, last_due


def _search_from_end(client: Client, search: Search, by_task: bool, max_scanned: int) -> dict[Group, Micros]:
    """Return a due time for each group that the search has not found. The time never overstates how long the group has waited.

    This reads the *tail* of each index: its last jobs, `max_scanned` in all. The time is exact if all of the group's jobs are
    in the tails. If a group has no job in any tail, it gets the latest due time at which a tail begins.
    """
    missing = search.wanted - search.dues.keys()
    tail_length = max(1, max_scanned // len(search.cursors))
    tail_starts = []
    for cursor in search.cursors:
        dues_in_tail = []
        for from_end in range(tail_length, 0, -MAX_PER_SCRIPT):
            after_id = after_due = None  # the script instead starts `from_end` jobs before the end of the index
            scan = (cursor.key, after_id, after_due, min(from_end, MAX_PER_SCRIPT), from_end)
            [(_, _, earliest_by_group)] = _oldest_due(client.run("oldest_due", [scan]))
            for queue, task, due in earliest_by_group:
                search.record(Group(queue, task if by_task else "", search.state), due)
                dues_in_tail.append(due)
        tail_starts.append(min(dues_in_tail, default=cursor.due))
    return {group: search.dues.get(group, max(tail_starts)) for group in missing}


def _searches(client: Client, groups: Iterable[Group]) -> Mapping[tuple[State, str], Search]:
    """Return one search per state and, for queued and held jobs, per queue."""
    searches: dict[tuple[State, str], Search] = {}
    for group in groups:
        in_waitlists = group.state in (State.QUEUED, State.HELD)
        if group.state is not State.RUNNING:
            scope = (group.state, group.queue if in_waitlists else "")
            searches.setdefault(scope, Search(group.state)).wanted.add(group)
    queues = [queue for state, queue in searches if state is State.QUEUED]
    held = names(client, "held") if any(state is State.HELD for state, _ in searches) else []
    for state, waitlist_names in ((State.QUEUED, queues), (State.HELD, held)):
        for name, key in waitlists(client, state.value, waitlist_names):
            queue, _, _ = name.partition("\0")
            search = searches.get((state, queue))
            if search is not None:
                search.cursors.append(Cursor(key))
    for (state, _), search in searches.items():
        if state in FINAL:
            # These indexes are sorted by finish time and need only an approximate result, so the search ends early.
            search.left = _FIRST_STEP
            search.cursors.append(Cursor(f"finished:{state.value}"))
        elif state is State.SCHEDULED:
            search.cursors.append(Cursor("scheduled"))
        # A held waitlist has the jobs of only one group, so its first job is enough even in a search for several groups.
        if len(search.wanted) > 1 and state is not State.HELD:
            search.step = _FIRST_STEP
    return searches


def _batches(scans: Sequence[tuple[Search, Cursor]]) -> Iterator[list[tuple[Search, Cursor]]]:
    """Split the scans into batches that each fit one script call."""
    batch: list[tuple[Search, Cursor]] = []
    scanned = 0
    for search, cursor in scans:
        if batch and (scanned + search.step > MAX_PER_SCRIPT or len(batch) == _SCANS_PER_CALL):
            yield batch
            batch, scanned = [], 0
        batch.append((search, cursor))
        scanned += search.step
    if batch:
        yield batch


_enqueued = msgpack.Decoder(tuple[str | None, list[tuple[str, int]]]).decode

_finished = msgpack.Decoder(tuple[Micros | None, int | None, list[tuple[str, str | None, int]]]).decode


def throughput(client: Client, window: Micros, now: Micros | None) -> list[Throughput]:
    """Count the jobs that were enqueued or finished within the window. This implements `Store.flow`."""
    finished: Counter[tuple[str, str | None, State]] = Counter()
    for state in sorted(FINAL):
        # Each call returns the `at` and `offset` at which the next call continues. Both are `None` at the end.
        at: Micros | None = None
        offset: int | None = 0
        while offset is not None:
            at, offset, found = _finished(
                client.run("count_finished", state.value, window, at, offset, MAX_PER_SCRIPT, now=now)
            )
            for queue, worker, jobs in found:
                finished[queue, worker, state] += jobs
    enqueued: Counter[str] = Counter()
    after: str | None = ""
    while after is not None:
        after, entered = _enqueued(client.run("count_enqueued", window, after, MAX_PER_SCRIPT, now=now))
        for queue, jobs in entered:
            enqueued[queue] += jobs
    rows = [Throughput(queue, worker, state, jobs) for (queue, worker, state), jobs in finished.items()]
    return rows + [Throughput(queue, None, None, jobs) for queue, jobs in enqueued.items()]
