"""`Abort`: ends the transaction of work that goes on after an interruption, so that other jobs get its locks."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from contextlib import ExitStack
from typing import NoReturn

from rota._utils.clock import monotonic
from rota._utils.loops import running_loop
from rota.errors import ResourceError
from rota.stores.transactions.adapter import Watch
from rota.stores.transactions.disconnect import enlarge_pool, is_from, roll_back
from rota.tasks.resources.kept import BusyConnection, busy_connections, kept_for_process, kept_for_thread
from rota.tasks.resources.work import Owner

log = logging.getLogger("rota")

_GRACE = 0.5
"""Seconds in which interrupted work may end its transaction itself, and so keep its connection. A shutdown waits longer."""
_HUNG_AFTER = 5.0
"""Seconds after an interruption from which a kept connection is dropped if other work asks for it."""
_POLL_INTERVAL = 0.01


class Abort:
    """Aborts one transaction, but never after `withdraw`: by then a pool may have given the connection to other work."""

    def __init__(self, name: str, transaction: object, attempt: Owner, watch: Watch, *, is_on_sqlite: bool) -> None:
        self._name = name
        self._job = attempt.job
        self._busy = BusyConnection(watch.driver_connection(), attempt, transaction)
        self._watch: Watch | None = watch
        self._is_on_sqlite = is_on_sqlite
        self._loop = running_loop()
        self._kept_for_thread = kept_for_thread()
        self._lock = threading.Lock()
        self._undo = ExitStack()
        self._is_done = False
        self._withdrawn = threading.Event()
        watch.guard_cancel(self._undo)

    def request(self) -> None:
        """Abort the transaction after a grace period, without blocking. Any thread may call this."""
        if self._is_kept() and not self._is_done:
            busy_connections.add(self._busy)
            if self._busy.connection is None:  # `close` has run meanwhile
                busy_connections.discard(self._busy)
        try:
            threading.Thread(target=self._run_after_grace, name="rota-abort", daemon=True).start()
        except RuntimeError:  # the process has no thread left
            self._log_blocked()

    async def prepare_withdrawal(self) -> BaseException | None:
        """Wait until `withdraw` cannot block the event loop. Return a cancellation that has arrived meanwhile."""
        from asyncio import CancelledError, sleep

        cancellation = None
        while not self._lock.acquire(blocking=False):
            try:
                await sleep(_POLL_INTERVAL)
            except CancelledError as error:
                cancellation = error
        self._watch = None
        self._lock.release()
        return cancellation

    def withdraw(self) -> ResourceError | None:
        """Leave the connection alone from now on. Return an error if the transaction was aborted."""
        with self._lock:
            self._watch = None
            self._withdrawn.set()
            self._undo.close()
        return self._error() if self._is_done else None

    def close(self) -> None:
        """Note that the transaction's function has ended, so that other work may have the connection."""
        self._busy.connection = None
        busy_connections.discard(self._busy)

    def _is_kept(self) -> bool:
        connection = self._busy.connection
        if not is_from(connection, "psycopg", "psycopg2", "asyncpg"):
            return False
        return any(each is connection for each in kept_for_process() + self._kept_for_thread)

    def _run_after_grace(self) -> None:
        hung_at = monotonic() + _HUNG_AFTER
        if self._withdrawn.wait(_GRACE):
            return
        with self._lock:
            if self._is_done:
                return
            self._is_done = self._watch is not None
            if not self._is_kept():
                self._end(self._disconnect)
                return
            self._end(self._roll_back)
        while not self._withdrawn.wait(_POLL_INTERVAL):
            if self._busy.is_requested and monotonic() >= hung_at:
                with self._lock:
                    self._end(self._disconnect)
                return

    def _end(self, how: Callable[[Watch], None]) -> None:
        """End the transaction, unless the abort is withdrawn. The caller holds the lock."""
        if self._watch is None:
            return
        try:
            how(self._watch)
        except Exception as error:  # noqa: BLE001  # each driver has its own
            self._log_blocked(error)

    def _roll_back(self, watch: Watch) -> None:
        roll_back(watch.driver_connection(), self._loop)
        log.warning("job %s (%s) was interrupted, so %s is rolled back", self._job.id, self._job.task, self._name)

    def _disconnect(self, watch: Watch) -> None:
        connection = watch.driver_connection()
        if not watch.abort(self._refuse, self._undo):
            self._log_blocked()
            return
        busy_connections.discard(self._busy)
        enlarge_pool(connection, self._loop, self._undo)
        log.warning("job %s (%s) was interrupted, so %s is disconnected", self._job.id, self._job.task, self._name)

    def _refuse(self, *_: object) -> NoReturn:
        raise self._error()

    def _error(self) -> ResourceError:
        return ResourceError(f"{self._name} cannot go on, because its attempt was interrupted: its writes are discarded")

    def _log_blocked(self, error: Exception | None = None) -> None:
        blocked = "every other write to its SQLite file" if self._is_on_sqlite else "work that needs the rows it has locked"
        log.error(
            "job %s (%s) was interrupted, but %s cannot be ended from another thread: %s waits until the task or step "
            "returns. Use isolated=True to have it killed",
            self._job.id, self._job.task, self._name, blocked, exc_info=error,
        )  # fmt: skip
