"""Wakes the callers of `Job.wait` when their jobs finish, with one thread and one connection for all of them."""

from __future__ import annotations

import logging
import os
import threading
from collections.abc import Callable, Collection, Iterable
from typing import Protocol

from rota._utils.clock import monotonic
from rota._utils.wakeup import Wakeup
from rota.errors import NotSupported, RotaError, StoreUnavailable
from rota.stores.base.waiter import Waiter

log = logging.getLogger("rota")

_CHECK_INTERVAL = 0.5
"""Seconds between checks of all watched jobs. A check finds a job whose end was not reported, such as a deleted job."""
_CHECK_FACTOR = 20
"""The interval is at least this many times the duration of a check."""
_MAX_DELAY = 1.0
"""Seconds by which a check may be overdue before the callers poll for themselves."""
_IDLE_TIMEOUT = 10.0
"""Seconds without a caller after which the thread ends and closes its connection."""
_RETRY_DELAY = 5.0
"""Minimum seconds between the starts of two attempts to watch the store. After a failed attempt, the callers poll."""


class JobWatch(Protocol):
    """Reports that jobs have finished or have new items. One thread owns it, and closes it after a `RotaError`."""

    def add(self, ids: Collection[str]) -> Collection[str]:
        """Watch these jobs, and return those that have already finished or do not exist. Idempotent."""
        ...

    def remove(self, ids: Collection[str]) -> None: ...

    def wait(self, timeout: float, wakeup: Wakeup) -> Collection[str]:
        """Sleep for at most `timeout` seconds or until a wake-up, and return the watched jobs that may have finished."""
        ...

    def close(self) -> None: ...


class Waiters:
    """The waiters of one store. Thread-safe. Opens no connection and starts no thread until the first waiter is added."""

    def __init__(self, open_watch: Callable[[], JobWatch]) -> None:
        self._open_watch = open_watch
        self._by_process: dict[int, _Notifier] = {}

    def add(self, id: str) -> Waiter:
        pid = os.getpid()  # a forked child has neither the parent's thread nor its waiters
        notifier = self._by_process.get(pid) or self._by_process.setdefault(pid, _Notifier(self._open_watch))
        return notifier.add(id)

    def close(self) -> None:
        """Close the connection. The current waiters fall back to polling."""
        if (notifier := self._by_process.pop(os.getpid(), None)) is not None:
            notifier.close()


class _Notifier:
    """Runs a thread for as long as there are waiters."""

    def __init__(self, open_watch: Callable[[], JobWatch]) -> None:
        self._open_watch = open_watch
        # The lock is reentrant because the garbage collector may end an abandoned coroutine's wait at any time. That calls
        # `_remove`, possibly in a thread that already holds the lock.
        self._lock = threading.RLock()
        self._waiters: dict[str, set[Waiter]] = {}
        self._changed: set[str] = set()
        """The jobs that have gained a waiter or lost their last waiter since the last `_take_changes`."""
        self._wakeup = Wakeup()
        self._thread: threading.Thread | None = None
        self._closed = False
        self._warned = False
        self._used_at = 0.0
        """When a waiter was last removed."""
        self._reliable_until = 0.0
        """The monotonic time until which the waiters can rely on being woken. After that time they poll."""

    def add(self, id: str) -> Waiter:
        waiter = Waiter(lambda: monotonic() < self._reliable_until, lambda: self._remove(id, waiter))
        with self._lock:
            self._waiters.setdefault(id, set()).add(waiter)
            self._changed.add(id)
            if self._thread is None:
                self._start()
            self._wakeup.notify()
        return waiter

    def close(self) -> None:
        with self._lock:
            self._closed = True
            thread = self._thread
            self._wakeup.notify()
        if thread is not None and thread is not threading.current_thread():
            thread.join(_MAX_DELAY)  # it may be waiting for an unresponsive server

    def _start(self) -> None:
        self._wakeup = Wakeup()
        self._thread = threading.Thread(target=self._run, args=(self._wakeup,), name="rota-waiters", daemon=True)
        try:
            self._thread.start()
        except RuntimeError:  # the interpreter is exiting, or the system is out of threads
            self._thread = None

    def _remove(self, id: str, waiter: Waiter) -> None:
        with self._lock:
            self._used_at = monotonic()
            self._waiters[id].discard(waiter)
            if not self._waiters[id]:
                del self._waiters[id]
                if self._thread is not None:
                    self._changed.add(id)
                    self._wakeup.notify()

    def _run(self, wakeup: Wakeup) -> None:
        retry_at = 0.0
        try:
            while self._is_needed():
                if not self._waiters or monotonic() < retry_at:
                    self._take_changes()  # discard them: a new watch begins by adding all jobs that have waiters
                    wakeup.wait(_CHECK_INTERVAL)
                    continue
                retry_at = monotonic() + _RETRY_DELAY
                try:
                    self._watch(wakeup)
                except (RotaError, OSError) as error:
                    # The callers see an outage in their own reads, and a pooler that prevents watching is not a fault. Any
                    # other error, such as a missing privilege, would go unnoticed, so it gets one warning.
                    is_expected = isinstance(error, StoreUnavailable | NotSupported | OSError)
                    level = logging.DEBUG
                    if not is_expected and not self._warned:
                        self._warned = True
                        level = logging.WARNING
                    log.log(level, "waiting for jobs by polling: %s", error)
        finally:
            wakeup.close()

    def _is_needed(self) -> bool:
        """Return whether the thread must keep running. If not, forget the thread, so that the next waiter starts a new one."""
        with self._lock:
            if self._is_idle():
                self._thread = None
            return self._thread is not None

    def _is_idle(self) -> bool:
        return self._closed or (not self._waiters and monotonic() - self._used_at >= _IDLE_TIMEOUT)

    def _watch(self, wakeup: Wakeup) -> None:
        watch = self._open_watch()
        check_at = 0.0
        try:
            while not self._is_idle():
                began = monotonic()
                checks_all = began >= check_at
                added, removed = self._take_changes(everything=checks_all)
                if removed:
                    watch.remove(removed)
                if added:
                    self._wake(watch.add(added))
                now = monotonic()
                if checks_all:
                    check_at = now + max(_CHECK_INTERVAL, _CHECK_FACTOR * (now - began))
                    self._reliable_until = check_at + _MAX_DELAY
                if self._waiters:
                    self._wake(watch.wait(check_at - now, wakeup))
                else:
                    wakeup.wait(_IDLE_TIMEOUT)
        finally:
            self._reliable_until = 0.0
            watch.close()

    def _take_changes(self, everything: bool = False) -> tuple[list[str], list[str]]:
        """Return two lists: the jobs to start watching, and the jobs to stop watching.

        With `everything`, the first list has all jobs that have waiters, including those that are already watched.
        """
        with self._lock:
            changed, self._changed = self._changed, set()
            added = list(self._waiters) if everything else [id for id in changed if id in self._waiters]
            return added, [id for id in changed if id not in self._waiters]

    def _wake(self, ids: Iterable[str]) -> None:
        with self._lock:
            waiters = [waiter for id in ids for waiter in tuple(self._waiters.get(id, ()))]
        for waiter in waiters:
            waiter.wake()
