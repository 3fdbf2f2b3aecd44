"""A thread-safe connection pool.

Rota has its own because it must start no threads in processes that only enqueue, and must be safe across a fork.
"""

from __future__ import annotations

import os
import threading
from collections.abc import Sequence
from typing import Generic, TypeVar

from rota._utils.clock import monotonic
from rota.errors import StoreUnavailable

K = TypeVar("K")
"""The kind of a connection."""
W = TypeVar("W")
"""A connection."""

_ACQUIRE_TIMEOUT = 30.0
"""Seconds that a thread waits for a connection to be released."""


class ConnectionPool(Generic[K, W]):
    """Tracks up to `max_size` connections of one or more kinds. The caller opens and closes them.

    The pool is thread-safe. In a forked child it starts empty, because the connections belong to the parent.

    >>> pool = ConnectionPool[str, str](["plain"], 1, "connections to the shop")
    >>> pool.acquire("plain")  # the caller may open one
    (None, 'plain', 0)
    >>> pool.release("the one", "plain", 0), pool.acquire("plain")
    (True, ('the one', 'plain', 0))
    """

    def __init__(self, kinds: Sequence[K], max_size: int, name: str) -> None:
        self._kinds = tuple(kinds)
        self._max_size = max_size
        self._name = name
        """A description of the connections, for messages."""
        self._start()

    def _start(self) -> None:
        self._lock = threading.Lock()
        self._available = threading.Condition(self._lock)
        self._idle: dict[K, list[tuple[W, float]]] = {kind: [] for kind in self._kinds}
        """The idle connections, each with the time of its release, the latest last."""
        self._open = 0
        """The number of connections that are idle, in use or about to be opened."""
        self._waiting = 0
        """The number of threads waiting for a connection."""
        self._generation = 0
        """The number of times the pool has been cleared."""
        self._pid = os.getpid()  # set last: other threads take it to mean that the pool is ready

    def acquire(self, kind: K) -> tuple[W | None, K, int]:
        """Return a connection or `None`, the connection's kind, and the generation to pass to `release`.

        - If connections of this kind are idle, the most recently released one is returned.
        - Otherwise, if the pool has a free slot, the connection is `None` and the caller opens one. The slot is already taken,
          so call `discard` if opening fails.
        - A full pool returns an idle connection of another kind. If no connection is idle, the call waits for a connection or a
          free slot, and raises `StoreUnavailable` after 30 seconds.
        """
        self._after_fork()
        with self._lock:
            if idle := self._idle[kind]:
                return idle.pop()[0], kind, self._generation
            if self._open >= self._max_size:
                self._wait()
            if not self._idle[kind] and self._open < self._max_size:
                self._open += 1
                return None, kind, self._generation
            found = kind if self._idle[kind] else next(each for each in self._kinds if self._idle[each])
            return self._idle[found].pop()[0], found, self._generation

    def fallback(self) -> tuple[W, K] | None:
        """Free the slot of a connection that failed to open, and return an idle connection of any kind instead, or `None`."""
        with self._lock:
            self._open -= 1
            for kind, idle in self._idle.items():
                if idle:
                    return idle.pop()[0], kind
            self._notify_waiter()
        return None

    def release(self, connection: W, kind: K, generation: int) -> bool:
        """Put a connection back into the pool, and return whether the pool accepted it.

        The pool rejects a connection that was acquired before the last `clear`. Close such a connection and call `discard`.
        """
        with self._lock:
            if generation != self._generation:
                return False
            self._idle[kind].append((connection, monotonic()))
            self._notify_waiter()
            return True

    def discard(self) -> None:
        """Free the slot of an acquired connection that was closed or never opened."""
        with self._lock:
            self._open -= 1
            self._notify_waiter()

    def clear(self) -> list[W]:
        """Remove and return the idle connections for the caller to close. Those in use will be rejected on release."""
        self._after_fork()
        with self._lock:
            self._generation += 1
            idle = [connection for connections in self._idle.values() for connection, _ in connections]
            self._idle = {kind: [] for kind in self._kinds}
            self._open -= len(idle)
            self._available.notify_all()
            return idle

    def take_unused(self, seconds: float) -> list[W]:
        """Remove and return the connections that have been idle for this long, for the caller to close."""
        self._after_fork()
        with self._lock:
            unused = []
            for idle in self._idle.values():
                while idle and monotonic() - idle[0][1] >= seconds:
                    unused.append(idle.pop(0)[0])
            self._open -= len(unused)
            return unused

    def move_idle_to(self, other: ConnectionPool[K, W]) -> None:
        """Move the idle connections to a new pool that is not in use yet."""
        self._after_fork()
        with self._lock:
            other._idle, self._idle = self._idle, other._idle  # the new pool's lists are empty
            other._open = sum(map(len, other._idle.values()))
            self._open -= other._open
            self._available.notify_all()

    def _wait(self) -> None:
        """Wait until a connection is idle or a slot is free. The caller holds the lock."""
        self._waiting += 1
        try:
            available = self._available.wait_for(
                lambda: any(self._idle.values()) or self._open < self._max_size, _ACQUIRE_TIMEOUT
            )
        finally:
            self._waiting -= 1
        if not available:
            raise StoreUnavailable(
                f"all {self._max_size} {self._name} have been busy for {_ACQUIRE_TIMEOUT:g} s: end the calls that use them, or "
                "raise max_size"
            )

    def _notify_waiter(self) -> None:
        """Wake one waiting thread, if any. The caller holds the lock."""
        if self._waiting:
            self._available.notify()

    def _after_fork(self) -> None:
        if self._pid != os.getpid():
            self._start()
