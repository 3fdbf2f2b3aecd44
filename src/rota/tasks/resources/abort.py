"""`Abort`: ends the transaction of work that goes on after an interruption, so that other jobs get its locks."""

from __future__ import annotations

import logging
import threading
from contextlib import ExitStack
from typing import NoReturn

from rota._utils.loops import running_loop
from rota.errors import ResourceError
from rota.model import Claimed
from rota.stores.transactions.adapter import Watch
from rota.stores.transactions.disconnect import enlarge_pool, roll_back
from rota.tasks.resources.kept import kept_for_process, kept_for_thread

log = logging.getLogger("rota")

_GRACE = 0.5
"""Seconds in which interrupted work may end its transaction itself, and so keep its connection. A shutdown waits longer."""
_POLL_INTERVAL = 0.01


class Abort:
    """Aborts one transaction, but never after `withdraw`: by then a pool may have given the connection to other work."""

    def __init__(self, name: str, job: Claimed, watch: Watch, *, is_on_sqlite: bool) -> None:
        self._name = name
        self._job = job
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
        try:
            threading.Thread(target=self._run_after_grace, name="rota-abort", daemon=True).start()
        except RuntimeError:  # the process has no thread left
            self._log_blocked()

    def run(self) -> None:
        """Abort the transaction now. This call blocks."""
        with self._lock:
            if self._watch is None or self._is_done:
                return
            self._is_done = True
            try:
                self._end(self._watch)
            except Exception as error:  # noqa: BLE001  # each driver has its own
                self._log_blocked(error)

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

    def _end(self, watch: Watch) -> None:
        connection = watch.driver_connection()
        kept = [] if connection is None else kept_for_process() + self._kept_for_thread
        if any(each is connection for each in kept):
            roll_back(connection, self._loop)
            log.warning("job %s (%s) was interrupted, so %s is rolled back", self._job.id, self._job.task, self._name)
        elif watch.abort(self._refuse, self._undo):
            enlarge_pool(connection, self._loop, self._undo)
            log.warning("job %s (%s) was interrupted, so %s is disconnected", self._job.id, self._job.task, self._name)
        else:
            self._log_blocked()

    def _run_after_grace(self) -> None:
        if not self._withdrawn.wait(_GRACE):
            self.run()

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
