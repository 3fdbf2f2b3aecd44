"""A worker's channel to SQLite: queries run as they are sent, and a watch detects commits by other connections.

The watch of a file polls SQLite's `data_version`, and the constants below time those polls. Where inotify is available, it
reports each write to the file. The write is not yet committed at that moment, so the watch polls fast until it sees the commit.
"""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple, Protocol, cast

from rota._utils.clock import monotonic
from rota._utils.wakeup import Wakeup
from rota.errors import StoreUnavailable
from rota.stores.base.dialect import Params, QueryCall, Row
from rota.stores.sqlite.inotify import watch_files

_POLL_INTERVAL = 0.008
"""Seconds between polls without inotify. A poll takes no lock, so most of its cost is waking the thread."""
_SLOW_POLL_INTERVAL = 0.016
"""Seconds between polls while commits arrive in quick succession and none of them has work for this worker."""
_FALLBACK_POLL_INTERVAL = 0.25
"""Seconds between polls with inotify, which misses writes from another machine that shares the file."""
_FAST_POLL_PERIOD = 0.05
"""How many seconds the fast polling lasts after a write, unless the commit is seen sooner."""
_FAST_POLL_INTERVAL = 0.001
"""Seconds between the fast polls. It is also how long after the write `_FIRST_POLL_INTERVAL` applies instead."""
_FIRST_POLL_INTERVAL = 0.0005
"""Seconds between polls in the first millisecond after a write, in which a fast disk commits it."""
_BACKOFF_DIVISOR = 8
"""After the fast polls, the interval is an eighth of the time since the write, since a slow disk may delay the commit."""
_QUIET_INTERVAL = 0.005
"""Seconds from seeing a commit to the next poll, if inotify reports no new write.

The watch discards inotify's events when it sees a commit. Some of those events may belong to the next transaction, whose commit
only a poll can then find.
"""


class Version(NamedTuple):
    """A value that changes with every commit, and whenever this process reopens the file.

    `openings` counts how often this process has opened the file, and `replacements` how often it has found the file replaced.
    `commits` is SQLite's `data_version`.
    """

    openings: int
    replacements: int
    commits: int


class Watch(Protocol):
    """Detects commits to a database."""

    def wait(self, timeout: float, wakeup: Wakeup, matters: Callable[[], bool] | None = None) -> bool:
        """Sleep until a wake-up or a commit. Return whether there was a commit since the last wait ended.

        A commit is ignored if `matters` returns false after it.
        """
        ...

    def close(self) -> None: ...


class DirectChannel:
    """Runs each transaction as it is sent, and waits on a `Watch`.

    Most commits are claims and completions. An idle worker sleeps through those, at the cost of one read for each commit.
    """

    ahead = 1
    wakes_one = False

    def __init__(
        self,
        send: Callable[[Sequence[QueryCall], bool], list[list[Row]]],
        read: Callable[[str, Params], list[Row]],
        watch: Watch,
    ) -> None:
        self._send = send
        self._read = read
        self._watch = watch
        self._timers: list[object] | None = None
        """The due time, expiry time and pauses that the worker was last notified of."""
        self._may_claim = False
        """Whether the last `_has_work` found that a claim may get a job."""
        self._results: deque[list[list[Row]] | Exception] = deque()

    def send(self, calls: Sequence[QueryCall], durable: bool) -> None:
        try:
            self._results.append(self._send(calls, durable))
        except Exception as error:  # noqa: BLE001  # `poll` raises it
            self._results.append(error)

    def poll(self) -> list[list[Row]] | None:
        if not self._results:
            return None
        result = self._results.popleft()
        if isinstance(result, Exception):
            raise result
        return result

    def wait(self, timeout: float, wakeup: Wakeup, on_notify: Sequence[QueryCall]) -> bool:
        """Sleep until a wake-up or a commit, and return whether a commit ended the sleep.

        `on_notify` is empty, or has one claim query. With a claim query, a commit counts only if `_has_work` finds work. The
        claim then runs if it may get a job, and `poll` returns its result.
        """
        if not on_notify:
            self._timers = None
            return self._watch.wait(timeout, wakeup)
        [(_, claim_params)] = on_notify
        if not self._watch.wait(timeout, wakeup, matters=lambda: self._has_work(claim_params)):
            return False
        if self._may_claim:
            self.send(on_notify, durable=False)
        else:
            self._results.append([[]])  # an empty claim, without the write lock
        return True

    def close(self) -> None:
        self._watch.close()

    def _has_work(self, claim: Params) -> bool:
        """Return whether the worker may have a job to claim, a queue to discover, links to settle or a timer to set.

        `claim` has the parameters of the worker's claim query. This method also sets `_may_claim`.
        """
        queues = cast("list[str]", claim["queues"])
        # `first_queue` is the alphabetically first queue that has queued jobs, whether or not this worker serves it.
        [[first_queue, pending_link, *timers]] = self._read("outlook", {})
        if first_queue is None:
            self._may_claim = False
        else:
            self._may_claim = first_queue in queues or bool(self._read("has_queued", {"queues": queues}))
        # Only a claim under limits has the parameter `names`, which lists the limits.
        has_limits = "names" in claim
        if has_limits and not self._may_claim:
            self._may_claim = bool(self._read("limits_pending", claim))
        if self._may_claim:
            # A worker that gets a job does not look at its timers. So `_timers` keeps its old value here. The claim's own
            # commit causes another call of this method, which can then still report a change of the timers.
            return True
        timers_changed = timers != self._timers
        self._timers = timers
        may_discover_queue = first_queue is not None  # jobs are queued, but not in the claim's queues
        return may_discover_queue or pending_link is not None or timers_changed


class CommitWatch:
    """Watches the file's `data_version`, which changes with every commit of another connection, of any process."""

    def __init__(self, version: Callable[[], Version], path: Path) -> None:
        self._version = version
        self._seen = version()
        self._files = [path, Path(f"{path}-wal")]
        self._file_watch = watch_files(self._files)
        self._active_at = float("-inf")
        """When a write or a commit was last seen."""
        self._uncommitted = False
        """Whether the last activity was a write whose commit has not been seen yet."""
        self._polls_slowly = False
        """Whether the last commit of another process did not matter to this worker.

        The watch then ignores inotify for `_SLOW_POLL_INTERVAL`. So on a busy file, only the worker that got the last job wakes
        at each write.
        """

    def wait(self, timeout: float, wakeup: Wakeup, matters: Callable[[], bool] | None = None) -> bool:
        deadline = monotonic() + timeout
        woken = slept = False
        while True:
            version = self._version()
            if version != self._seen:
                if version.replacements != self._seen.replacements:
                    self._seen = version
                    # As after a lost connection, the worker must compare its running jobs with those in the store.
                    raise StoreUnavailable(f"the SQLite file {self._files[0]} was replaced")
                if version.openings != self._seen.openings:  # reopened, so the WAL may be a new file
                    self.close()
                    self._file_watch = watch_files(self._files)
                self._seen = version
                self._active_at = monotonic()
                self._uncommitted = False
                if self._file_watch is not None:
                    self._file_watch.modified()  # discards the events of this commit
                if matters is None or matters():
                    self._polls_slowly = False
                    return True
                if slept:  # a commit from before the first sleep is usually this worker's own
                    self._polls_slowly = True
            now = monotonic()
            if now >= deadline or woken:
                return False
            woken = self._sleep(now, deadline - now, wakeup)
            slept = True

    def close(self) -> None:
        if self._file_watch is not None:
            self._file_watch.close()

    def _sleep(self, now: float, left: float, wakeup: Wakeup) -> bool:
        """Sleep until the next poll, a write or a wake-up. Return whether it was a wake-up."""
        if self._file_watch is None:
            return wakeup.wait(min(left, _POLL_INTERVAL))
        quiet_for = now - self._active_at
        if self._uncommitted and quiet_for < _FAST_POLL_INTERVAL:
            time.sleep(min(left, _FIRST_POLL_INTERVAL))  # `wakeup.wait` would round up to milliseconds
            return wakeup.wait(0.0)
        if self._uncommitted and quiet_for < _FAST_POLL_PERIOD:
            return wakeup.wait(min(left, _FAST_POLL_INTERVAL))
        if self._polls_slowly and quiet_for < _SLOW_POLL_INTERVAL:
            return wakeup.wait(min(left, _SLOW_POLL_INTERVAL))
        # Back off: the longer ago the last activity was, the longer the sleep. inotify ends the sleep at the next write.
        interval = quiet_for / _BACKOFF_DIVISOR if self._uncommitted else max(4 * quiet_for, _QUIET_INTERVAL)
        woken = wakeup.wait(min(left, _FALLBACK_POLL_INTERVAL, interval), self._file_watch.file)
        if self._file_watch.modified():
            self._active_at = monotonic()
            self._uncommitted = True
        return woken


class Commits:
    """Counts the commits of an in-memory database, and notifies waiting workers."""

    def __init__(self) -> None:
        self.count = 0
        self.waiters: set[Wakeup] = set()

    def add(self) -> None:
        self.count += 1
        for wakeup in tuple(self.waiters):
            wakeup.notify()


class MemoryWatch:
    """Waits for the commit count to change."""

    def __init__(self, commits: Commits) -> None:
        self._commits = commits
        self._seen = commits.count

    def wait(self, timeout: float, wakeup: Wakeup, matters: Callable[[], bool] | None = None) -> bool:
        commits = self._commits
        commits.waiters.add(wakeup)  # before the check, so that no commit is missed
        try:
            if commits.count == self._seen:
                wakeup.wait(timeout)
        finally:
            commits.waiters.discard(wakeup)
        seen, self._seen = self._seen, commits.count
        return seen != self._seen and (matters is None or matters())

    def close(self) -> None:
        pass
