"""Detects and repairs, in small steps, damage from keys that were deleted by hand or evicted by the server.

Indexes, counters and limit state are derived from the jobs, so they can all be rebuilt. A job whose own key was deleted is
lost, and its remaining data is removed.

A *step* is a bounded amount of work, such as one page of an index. A *round* is the sequence of steps that repairs the jobs,
the indexes and the counters once. One process at a time *owns* the repair. Another process takes over if the owner stops
renewing its ownership.

Repair exists because Redis, unlike a SQL database, can lose single keys, and a job that is missing from an index would never
run. The server's `noeviction` policy prevents the usual cause. This module gets bug fixes but no new features.
"""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Generator, Iterator, Sequence
from contextlib import suppress
from itertools import islice

from msgspec import msgpack

from rota._utils.clock import Micros
from rota._utils.ids import new_id
from rota.errors import StoreError
from rota.model import FINAL, RepairPhase, RepairProgress, State
from rota.stores.redis.client import Client, batched
from rota.stores.redis.limits.store import partition_names
from rota.stores.redis.search.stats import Group, counters, names, waitlists

_STEP_SIZE = 500
"""Jobs examined per step."""
_STEPS_PER_CALL = 200
"""The most steps in one call of `advance`, which runs in a worker's heartbeat thread.

Ownership of the repair is renewed after this many steps.
"""
_TRIES = 3
"""Maximum number of recounts while jobs keep changing state, and of repair rounds while new damage keeps appearing."""
_DAY: Micros = 86_400_000_000

_optional_bool = msgpack.Decoder(bool | None).decode
_progress = msgpack.Decoder(tuple[str | None, int, int, int]).decode
_after = msgpack.Decoder(str | None).decode
_cursor = msgpack.Decoder(str).decode
_recounted = msgpack.Decoder(tuple[str, list[tuple[str, str, int]]]).decode
_number = msgpack.Decoder(int).decode
_ids = msgpack.Decoder(list[str]).decode


Counted = tuple[str, str, int, int]
"""[queue, task, before, counted] for one counter: its value when the recount began, and the recounted number of jobs."""


class Repair:
    """Checks for missing keys and repairs the store, unless another process is doing so. Thread-safe."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._id = new_id()
        self._steps: Iterator[RepairProgress] | None = None
        """The unfinished round that the next call of `advance` continues."""
        self._now: Micros | None = None
        self._lock = threading.Lock()

    def advance(self, now: Micros | None) -> None:
        """Check for damage and run a bounded number of repair steps. The next call continues."""
        if not self._lock.acquire(blocking=False):
            return
        try:
            self._now = now
            if not self._acquire():
                self._steps = None
                return
            self._steps = self._steps or self._round()
            steps_run = sum(1 for _ in islice(self._steps, _STEPS_PER_CALL))
            if steps_run < _STEPS_PER_CALL:  # the round has ended
                self._steps = None
        except BaseException:
            self._steps = None
            raise
        finally:
            self._lock.release()

    def run_to_end(self, now: Micros | None) -> Generator[RepairProgress, None, None]:
        """Check for damage and repair all of it. This implements `Store.repair`."""
        if not self._lock.acquire(blocking=False):
            yield RepairProgress(by_another=True)
            return
        try:
            self._now, self._steps = now, None
            yield from self._rounds()
        except StoreError:
            # The server is unavailable or read-only, so `repair_suspend` would fail too.
            raise
        except BaseException:  # includes the caller closing the generator
            with suppress(StoreError):
                self._run("repair_suspend", self._id)
            raise
        finally:
            self._lock.release()

    def _rounds(self) -> Iterator[RepairProgress]:
        """Run up to `_TRIES` rounds, until no damage is left or another process takes over.

        Ownership is renewed between batches of steps.
        """
        for _ in range(_TRIES):
            acquired = self._acquire()
            steps = self._round()
            while acquired:
                last_step = None
                for last_step in islice(steps, _STEPS_PER_CALL):
                    yield last_step
                if last_step is None:  # the round has ended
                    break
                if not last_step.done:  # a round's final step gives up the ownership, which leaves nothing to renew
                    acquired = self._acquire()
            if acquired is None:  # another process owns the repair
                yield RepairProgress(by_another=True)
            if not acquired:  # another process owns the repair, or there is no damage
                return

    def _acquire(self) -> bool | None:
        """Take or renew ownership of the repair, and return `True` on success.

        Returns `False` if there is no damage, and `None` if another process owns the repair.
        """
        return _optional_bool(self._run("repair_check", self._id))

    def _run(self, name: str, *values: object) -> bytes:
        return self._client.run(name, *values, now=self._now)

    def _round(self) -> Iterator[RepairProgress]:
        """Repair the jobs, the indexes and the counters once, and yield after each step."""
        # Given `False`, `repair.lua` begins a repair or resumes an interrupted one. It returns the id to continue after, and
        # the number of jobs that the interrupted repair has found to exist.
        after, seen, _, _ = _progress(self._run("repair", False))
        total = self._total()
        while True:
            after = _after(self._run("repair_jobs", after, _STEP_SIZE))
            seen += _STEP_SIZE
            yield RepairProgress(RepairPhase.JOBS, min(seen, total), total)
            if after is None:
                break
        yield from self._report(RepairPhase.FINDERS, self._repair_indexes())
        yield from self._report(RepairPhase.NUMBERS, self._repair_counters())
        # Given `True`, `repair.lua` ends the repair.
        _, _, missing, reindexed = _progress(self._run("repair", True))
        total = self._total()
        yield RepairProgress(RepairPhase.NUMBERS, total, total, gone=missing, found=reindexed, done=True)

    def _report(self, phase: RepairPhase, step_sizes: Iterator[int]) -> Iterator[RepairProgress]:
        """Yield progress, given the approximate number of jobs that each step examined."""
        total = self._total()
        seen = 0
        for count in step_sizes:
            seen = min(seen + count, total)
            yield RepairProgress(phase, seen, total)

    def _total(self) -> int:
        total = self._client.send(b"ZCARD", self._client.key("all"))
        assert isinstance(total, int)
        return total

    def _repair_indexes(self) -> Iterator[int]:
        """Remove stale entries from the indexes, and yield the approximate number of jobs that each step adds to the progress.

        Only the state indexes add to the progress. The other steps yield 0.
        """
        version_indexes = [("ZSCAN", f"version_group:{group}") for group in names(self._client, "version_groups")]
        unique_key_indexes = (("ZSCAN", "keyed"), ("HSCAN", "keys"))
        for scan_command, key in (*unique_key_indexes, *version_indexes):
            for _ in self._scan_index(scan_command, key):
                yield 0
        for state in State:
            for scan_command, key in self._indexes(state):
                yield from self._scan_index(scan_command, key)
        for waitlist_kind in ("queued", "held"):
            for batch in batched(names(self._client, waitlist_kind), _STEP_SIZE):
                self._run("repair_waitlists", waitlist_kind, batch)
                yield 0

    def _repair_counters(self) -> Iterator[int]:
        """Correct the job and partition counters, and yield the number of jobs that each step has counted."""
        for state in State:
            yield from self._count(state)
        for _ in self._repair_partitions():
            yield 0

    def _scan_index(self, kind: str, name: str) -> Iterator[int]:
        """Remove the stale entries of the index with the key `name`, and yield each step's size. `kind` is the scan command."""
        cursor = "0"
        while True:
            cursor = _cursor(self._run("repair_index", kind, name, cursor, _STEP_SIZE))
            yield _STEP_SIZE
            if cursor == "0":
                return

    def _indexes(self, state: State) -> Iterator[tuple[str, str]]:
        """Yield the scan command and the key of each index for a state."""
        if state in FINAL:
            yield ("ZSCAN", f"finished:{state.value}")
        elif state is State.SCHEDULED:
            yield ("ZSCAN", "scheduled")
        elif state is State.RUNNING:
            yield from (("HSCAN", f"running:{worker}") for worker in _ids(self._run("worker_ids")))
        else:
            yield from (("ZSCAN", key) for _, key in waitlists(self._client, state.value, names(self._client, state.value)))

    def _count(self, state: State) -> Iterator[int]:
        """Recount the jobs in a state and correct its counters. Yield the number of jobs that each step has counted.

        The recount is repeated if the counters still differ from the indexes, as happens when jobs change meanwhile. A later
        check finds any error that remains after `_TRIES` recounts.
        """
        for _ in range(_TRIES):
            all_counters, began_at = counters(self._client, self._now)
            before = {group: number for group, number in all_counters.items() if group.state is state}
            counted: Counter[Group] = Counter()
            for scan_command, key in self._indexes(state):
                cursor = "0"
                while True:
                    cursor, rows = _recounted(self._run("repair_recount", scan_command, key, cursor, _STEP_SIZE, began_at))
                    counted_in_step = {Group(queue, task, state): number for queue, task, number in rows}
                    counted.update(counted_in_step)
                    yield sum(counted_in_step.values())
                    if cursor == "0":
                        break
            groups = [
                (group.queue, group.task, before.get(group, 0), counted[group]) for group in before.keys() | counted.keys()
            ]
            remaining_error = self._fix_counters(state, groups, counter_count=len(all_counters))
            if remaining_error == 0:
                return

    def _fix_counters(self, state: State, groups: Sequence[Counted], counter_count: int) -> int:
        """Store the recounted numbers if they are more accurate, and return the remaining error in jobs.

        The error is the difference between the sum of the state's counters and the size of its indexes. `counter_count` is the
        number of counters in all states. The update is atomic if there are few counters and few waitlists. Otherwise it runs in
        batches.
        """
        waitlist_names = names(self._client, state.value) if state in (State.QUEUED, State.HELD) else []
        if max(counter_count, len(groups), len(waitlist_names)) <= _STEP_SIZE:
            return _number(self._run("repair_counts", state.value, groups))
        # The code below applies the rule of `repair_counts.lua` in several calls: the changes are stored only if they bring the
        # sum of the counters closer to the size of the indexes.
        # A state without waitlists gets the single batch `None`, for which `index_sizes.lua` counts the whole state.
        batches: Sequence[list[str] | None] = list(batched(waitlist_names, _STEP_SIZE)) or [None]
        index_size = sum(_number(self._run("index_sizes", state.value, batch)) for batch in batches)
        all_counters, _ = counters(self._client, self._now)
        old_sum = sum(number for group, number in all_counters.items() if group.state is state)
        changes = [(queue, task, counted - before) for queue, task, before, counted in groups if counted != before]
        new_sum = old_sum + sum(by for _, _, by in changes)
        if new_sum != index_size and abs(new_sum - index_size) >= abs(old_sum - index_size):
            return abs(old_sum - index_size)
        for batch in batched(changes, _STEP_SIZE):
            self._run("adjust_counts", state.value, batch)
        return abs(new_sum - index_size)

    def _repair_partitions(self) -> Iterator[None]:
        """Recompute the held counts of all partitions and then their running counts, and yield after each step."""
        holding: dict[str, list[str]] = {partition: [] for partition in partition_names(self._client)}
        for name in names(self._client, "held"):
            # The name of a held waitlist is queue, task and partition, joined by NUL.
            _, _, partition = name.split("\0", 2)
            holding.setdefault(partition, []).append(name)
        for batch in batched(holding.items(), _STEP_SIZE):
            self._run("repair_partitions", batch)
            yield
        self._run("repair_permits")
        yield


def warning(client: Client, now: Micros) -> str | None:
    """Return a health warning if keys are missing or were repaired within the last day."""
    reply = client.send(b"HMGET", client.key("damage"), b"since", b"mended", b"gone", b"found")
    assert isinstance(reply, list)
    damaged_since, repaired_at, missing, recovered = reply
    if damaged_since is not None:
        return (
            "keys of this store were deleted, by hand or by the server: a worker repairs the rest within minutes, and "
            "`rota purge` does so immediately"
        )
    if repaired_at is not None and now - int(repaired_at) < _DAY:
        return (
            f"keys of this store were deleted, by hand or by the server: {int(missing)} jobs were lost, {int(recovered)} "
            "were recovered, and the rest was repaired; this warning is shown for a day"
        )
    return None
