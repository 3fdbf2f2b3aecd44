"""Combines the small writes that a worker's threads make at the same time into one commit."""

from __future__ import annotations

import os
import threading
from collections.abc import Callable, Collection, Iterable, Mapping
from copy import copy
from functools import partial
from typing import Generic, TypeVar

from rota._utils.clock import Micros
from rota._utils.own_threads import is_own_thread
from rota.errors import StoreUnavailable
from rota.model import Inserted, NewJob
from rota.stores.shared.chunks import BASIC_FIELDS, has_only

T = TypeVar("T")

Write = Callable[[Mapping[str, T]], Collection[str]]
"""Writes entries, which are given by job id, and returns the ids of those that are now on disk. It may leave out any entry.

It raises `StoreUnavailable` if the entries may have been written. Any other `Exception` means that the store refused them.
"""
Insert = Callable[[Iterable[NewJob], Micros | None], list[Inserted]]

SERVER_PATIENCE = 0.001
"""Seconds after which a group stops waiting for the previous write to a server, which may be far away or wait for a lock."""
_MAX_WAIT = 1.0
"""Seconds after which an entry that may be written twice stops waiting for its group, whose connection may be silent."""
_MAX_ENTRIES = 100
_MAX_ENTRY_BYTES = 32_000
"""A larger entry is written alone."""
_is_independent = has_only(*BASIC_FIELDS, "context", "expires", "expires_at", "fair")
"""Whether a job's insert involves no other job. A key, a sequence or a parent could make its group wait for a lock."""


def _new_lock() -> threading.Lock:
    """Return a lock on which threads wait during a write. The simulation replaces this function."""
    return threading.Lock()


class _Group(Generic[T]):
    def __init__(self) -> None:
        self.entries: dict[str, T] = {}
        self.is_closed = False
        """Whether its entries are final."""
        self.written: Collection[str] = ()
        self.doubt: StoreUnavailable | None = None
        """Set if nobody knows whether the entries were written."""
        self.unfinished = _new_lock()
        """Held until the group's write has ended."""
        self.unfinished.acquire()

    def accepts(self, job: str) -> bool:
        return not self.is_closed and job not in self.entries and len(self.entries) < _MAX_ENTRIES

    def wait(self, timeout: float) -> None:
        if self.unfinished.acquire(timeout=timeout):
            self.unfinished.release()


class WriteGroups(Generic[T]):
    """While one write is under way, further entries form a group. The thread of the group's first entry writes it.

    An entry that finds no write under way waits for nothing. Only Rota's own threads take part: a signal handler or a timeout
    could stop any other thread in the middle of a write, or make it wait for the threads that are waiting for it.

    >>> WriteGroups[str](SERVER_PATIENCE).write("job", "entry", 5, lambda entries: entries.keys())
    True
    """

    def __init__(self, patience: float, may_share: Callable[[], bool] = lambda: True) -> None:
        """`patience` is the most seconds that a group waits for the previous write. `may_share` is asked for each entry."""
        self._patience = patience
        self._may_share = may_share
        self._reset()

    def _reset(self) -> None:
        self._lock = threading.Lock()
        self._latest: _Group[T] | None = None
        """The group that new entries join, unless it is closed."""
        self._writing: _Group[T] | None = None
        """The group whose write began last, until that write ends."""
        self._pid = os.getpid()

    def write(self, job: str, entry: T, size: int, write: Write[T], *, is_idempotent: bool = False) -> bool:
        """Write an entry of about `size` bytes, and return whether it is on disk. All callers pass an equivalent `write`.

        After false, the entry was left out or refused. The caller then writes it alone, which also finds the reason.
        An idempotent entry also gets false if another thread takes long to write it, and that write may still take effect.
        After `StoreUnavailable`, it may have been written. Only its caller can decide whether to send it again.
        """
        if size > _MAX_ENTRY_BYTES or not (is_own_thread() and self._may_share()):
            return job in write({job: entry})
        if self._pid != os.getpid():
            self._reset()
        with self._lock:
            previous, group = self._writing, self._latest
            is_first = group is None or not group.accepts(job)
            if group is None or is_first:
                group = self._latest = _Group()
            group.entries[job] = entry
        if is_first:
            self._lead(group, previous, write)
        else:
            self._follow(group, job, _MAX_WAIT if is_idempotent else -1)
        return job in group.written

    def _lead(self, group: _Group[T], previous: _Group[T] | None, write: Write[T]) -> None:
        """Write the group once the previous write has ended, and then wake its other threads."""
        try:
            if previous is not None:
                previous.wait(self._patience)
            with self._lock:
                group.is_closed = True
                self._writing = group
            self._send(group, write)
        finally:
            with self._lock:
                group.is_closed = True
                if self._latest is group:
                    self._latest = None
                if self._writing is group:
                    self._writing = None
            group.unfinished.release()

    def _send(self, group: _Group[T], write: Write[T]) -> None:
        try:
            group.written = write(group.entries)
        except StoreUnavailable as error:
            group.doubt = error
            raise
        except Exception:
            if len(group.entries) == 1:  # otherwise the error may belong to another entry
                raise
        except BaseException:
            group.doubt = StoreUnavailable("a write to the store was interrupted, and may have taken effect: try again")
            raise

    def _follow(self, group: _Group[T], job: str, timeout: float) -> None:
        """Wait for another thread to write the group."""
        try:
            group.wait(timeout)
        finally:
            with self._lock:
                if not group.is_closed:  # a call that has given up must not take effect later
                    del group.entries[job]
        if group.doubt is not None:
            raise copy(group.doubt) from group.doubt.__cause__  # each thread adds its own traceback


def insert_in_group(groups: WriteGroups[NewJob], insert: Insert, jobs: Iterable[NewJob], now: Micros | None) -> list[Inserted]:
    """Call `insert`. A single independent job shares that call with the jobs of Rota's other threads."""
    if is_own_thread() and now is None and isinstance(jobs, list) and len(jobs) == 1 and _is_independent(job := jobs[0]):
        size = len(job.args) + len(job.context or "")
        if groups.write(job.id, job, size, partial(_insert_all, insert)):
            return [Inserted(job.id)]
    return insert(jobs, now)


def _insert_all(insert: Insert, jobs: Mapping[str, NewJob]) -> Collection[str]:
    insert(list(jobs.values()), None)
    return jobs
