"""Locks that serialize callers sharing a connection, so that each enqueue can roll back only its own work.

A connection scope follows its context into other asyncio tasks and, as with `asyncio.to_thread`, into other threads. The locks
are global because several apps can enqueue on one connection.
"""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING
from weakref import WeakValueDictionary

from rota._utils.fork import in_every_child

if TYPE_CHECKING:  # synchronous callers do not need asyncio
    import asyncio

_guard = threading.Lock()
_thread_locks: WeakValueDictionary[int, threading.RLock] = WeakValueDictionary()
_async_locks: WeakValueDictionary[int, asyncio.Lock] = WeakValueDictionary()
"""Both dictionaries are keyed by the connection's `id`, since not every connection supports weak references.

A caller that holds or waits for a lock keeps both the lock and the connection alive, so the id is not reused meanwhile.
"""


def _reset_after_fork() -> None:
    """Reset the locks in a forked child, where those held by the parent's other threads would never be released."""
    global _guard
    _guard = threading.Lock()
    _thread_locks.clear()
    _async_locks.clear()


in_every_child(_reset_after_fork)


def connection_lock(connection: object) -> threading.RLock:
    """Return the connection's thread lock. It is reentrant because a generator of jobs may itself enqueue."""
    with _guard:
        lock = _thread_locks.get(id(connection))
        if lock is None:
            lock = _thread_locks[id(connection)] = threading.RLock()
        return lock


def aconnection_lock(connection: object) -> asyncio.Lock:
    """Return the connection's asyncio lock."""
    import asyncio

    with _guard:
        lock = _async_locks.get(id(connection))
        if lock is None:
            lock = _async_locks[id(connection)] = asyncio.Lock()
        return lock
