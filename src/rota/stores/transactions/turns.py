"""Makes a process's `@app.transaction` transactions on one database wait for each other, in order.

SQLite's own lock does not suffice. It is not fair, and a wait for it ends at the connection's timeout. A waiter could also
block the event loop that the lock's holder needs in order to finish.
"""

from __future__ import annotations

import threading
from collections.abc import Callable

from rota._utils.fork import in_every_child
from rota._utils.threads import interruptible_sleep
from rota.errors import ResourceError

_MAX_WAIT = 60.0
"""Seconds for which one transaction may keep the others waiting. The others then go on, and wait for SQLite's own lock."""

_lock = threading.Lock()
_queues: dict[str, list[Turn]] = {}


class Turn:
    """One transaction's position in the queue for a database. Call `end` even if `wait` raises."""

    def __init__(self, database: str) -> None:
        self._database = database
        self._thread = threading.current_thread()
        self._wake: Callable[[], None] = lambda: None

    async def wait(self, *, blocking: bool) -> None:
        """Wait until this transaction is first in the queue, or another has stayed first for `_MAX_WAIT`."""
        woken = threading.Event()
        sleep = None  # stays `None` for a blocking wait, which uses `woken`
        if blocking:
            self._wake = woken.set
        else:
            sleep, self._wake = interruptible_sleep()
        with _lock:
            queue = _queues.setdefault(self._database, [])
            if blocking and any(each._thread is self._thread for each in queue):
                raise ResourceError(
                    "get() would wait forever, because another transaction in this thread has the SQLite file's write lock: "
                    "in an async task or step, write `await ….aget()`"
                )
            queue.append(self)
        waited_for = None
        while True:
            first = queue[0]
            # `end` wakes only the transaction that is first in the queue. Every other transaction waits the full `_MAX_WAIT`.
            # So if `first` is the same as before the wait, it has stayed first for that long.
            if first is self or first is waited_for:
                return
            waited_for = first
            if sleep is None:
                woken.wait(_MAX_WAIT)
            else:
                await sleep(_MAX_WAIT)

    def end(self) -> None:
        with _lock:
            queue = _queues.get(self._database, [])
            if self not in queue:
                return
            queue.remove(self)
            if queue:
                queue[0]._wake()
            else:
                del _queues[self._database]


def _reset_after_fork() -> None:
    global _lock
    _lock = threading.Lock()
    _queues.clear()


in_every_child(_reset_after_fork)
