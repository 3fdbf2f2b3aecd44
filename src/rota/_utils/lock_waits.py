"""Lets a thread run a periodic callback while it waits for the store: for SQLite's write lock, or for a server's reply."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

_INTERVAL = 0.02
_thread = threading.local()


@contextmanager
def while_waiting(callback: Callable[[], None]) -> Iterator[None]:
    """Call `callback` now and then during this thread's waits in the block. The callback must not write to the store."""
    _thread.callback = callback
    try:
        yield
    finally:
        _thread.callback = None


def run_callback() -> None:
    if (callback := getattr(_thread, "callback", None)) is not None:
        callback()


def acquire(lock: threading.Lock) -> None:
    """Acquire the lock, running this thread's callback during the wait."""
    while not lock.acquire(timeout=_INTERVAL if getattr(_thread, "callback", None) else -1):
        run_callback()


@contextmanager
def holding(lock: threading.Lock) -> Iterator[None]:
    """Hold a lock that another thread may keep while it waits for the store."""
    acquire(lock)
    try:
        yield
    finally:
        lock.release()
