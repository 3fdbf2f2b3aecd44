"""Lets a thread go on with a duty while it waits for SQLite's write lock."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

_INTERVAL = 0.02
_thread = threading.local()


@contextmanager
def while_waiting(duty: Callable[[], None]) -> Iterator[None]:
    """Call `duty` now and then during this thread's waits in the block. It must not write to the store."""
    _thread.duty = duty
    try:
        yield
    finally:
        _thread.duty = None


def do_duty() -> None:
    if (duty := getattr(_thread, "duty", None)) is not None:
        duty()


def acquire(lock: threading.Lock) -> None:
    while not lock.acquire(timeout=_INTERVAL if getattr(_thread, "duty", None) else -1):
        do_duty()
