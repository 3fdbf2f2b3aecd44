"""Enqueues from coroutines that wait for a unique key which someone's open transaction holds."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from typing import Generic, TypeVar

from rota._utils.clock import monotonic
from rota.model import NewJob
from rota.stores.base.row_locks import Locked, retry_delay

W = TypeVar("W")


class BlockedKeys(Generic[W]):
    """Retries the waiters of each key, in their order, on a thread that runs while there are any. Holds no connection.

    `insert` resolves the waiters or raises `Locked`. `fail` resolves them with an error.
    """

    def __init__(self, insert: Callable[[list[W]], None], fail: Callable[[list[W], BaseException], None]) -> None:
        self._insert = insert
        self._fail = fail
        self._lock = threading.Lock()
        self._keys: dict[tuple[str, str | None], list[tuple[W, float]]] = {}
        """The waiters, each with the time since which it waits."""
        self._added = threading.Event()
        self._thread: threading.Thread | None = None

    def __bool__(self) -> bool:
        return bool(self._keys)

    def __contains__(self, job: NewJob) -> bool:
        return (job.task, job.key) in self._keys

    def add(self, waiters: Sequence[tuple[NewJob, W]]) -> None:
        with self._lock:
            if self._thread is None:
                thread = threading.Thread(target=self._serve, name="rota-blocked-keys", daemon=True)
                try:
                    thread.start()
                except RuntimeError as error:
                    self._fail([waiter for _, waiter in waiters], error)
                    return
                self._thread = thread
            for job, waiter in waiters:
                self._keys.setdefault((job.task, job.key), []).append((waiter, monotonic()))
            self._added.set()

    def join(self) -> None:
        """Wait until no waiter is left."""
        if (thread := self._thread) is not None:
            thread.join()

    def _serve(self) -> None:
        while True:
            with self._lock:
                if not self._keys:
                    self._thread = None
                    return
                self._added.clear()
                keys = {key: list(waiting) for key, waiting in self._keys.items()}
            for key, waiting in reversed(keys.items()):  # the newest may only have shared a batch with a locked key
                done = self._try(waiting)
                with self._lock:
                    del self._keys[key][:done]
                    if not self._keys[key]:
                        del self._keys[key]
            with self._lock:
                newest = max((waiting[0][1] for waiting in self._keys.values()), default=None)
            if newest is not None:
                self._added.wait(retry_delay(monotonic() - newest))

    def _try(self, waiting: list[tuple[W, float]]) -> int:
        """Return how many of the first waiters are resolved."""
        try:
            self._insert([waiter for waiter, _ in waiting])
        except Locked as locked:
            now = monotonic()
            late = [waiter for waiter, since in waiting if locked.timeout is not None and now - since >= locked.timeout]
            self._fail(late, locked)
            return len(late)
        return len(waiting)
