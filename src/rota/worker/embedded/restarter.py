"""The thread that restarts an embedded worker after a crash, and replaces it after a declaration."""

from __future__ import annotations

import logging
import math
import random
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

from rota._utils.clock import monotonic
from rota.model.states import WorkerRequest
from rota.tasks.app_protocol import App
from rota.worker.worker import Worker

log = logging.getLogger("rota")
_MIN_DELAY = 1.0
_MAX_DELAY = 60.0
"""Shortest and longest restart delay in seconds, before jitter."""
_STABLE_AFTER = 60.0
"""Seconds of uptime after which the restart delay starts over."""
_STOP_GRACE = 3.0
"""Seconds that a stop may take beyond the shutdown timeout."""
_CRASH_ROW_LEASE = 30.0
"""Seconds past the planned restart for which a crashed worker stays listed in the store."""
_TICK = 0.05
"""Seconds without a declaration after which a worker is replaced, and between counts of the jobs that it still runs."""


class Successor(Worker):
    """A worker that replaces another. A later task whose annotations cannot be resolved fails only its own jobs."""

    def _check_signatures(self) -> None:
        pass


class Restarter:
    """Keeps a worker running from `start` to `stop`. The worker's errors never reach the program's threads."""

    def __init__(self, app: App, make: Callable[[type[Worker]], Worker]) -> None:
        """Raises `ConfigError` if the worker cannot be created."""
        self._app = app
        self._make = make
        self._worker = make(Worker)
        self._draining: list[Worker] = []
        """Replaced workers that are finishing their jobs."""
        self._outdated = threading.Event()
        self._wakeup = threading.Event()
        self._lock = threading.Lock()
        self._release_in: float | None = None
        self._stopping = threading.Event()
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._loop, name="rota-embedded", daemon=True)
        self.down = False
        """Whether the worker has crashed and its replacement has not started."""
        self.dismissed = False
        """Whether an operator has asked the worker to stop."""

    def start(self) -> None:
        """Raises `RuntimeError` if no thread can be started."""
        self._thread.start()

    def request_stop(self, release_in: float) -> None:
        """Stop claiming, and release running jobs in `release_in` seconds. Returns immediately; the earliest deadline wins."""
        with self._lock:
            self._release_in = release_in
            self._stopping.set()
            for worker in (*self._draining, self._worker):
                worker.request_stop(release_in)
        self._wakeup.set()

    def renew(self) -> None:
        """Stop claiming, and start a worker that reads the declarations again. Running jobs go on. Returns immediately."""
        with self._lock:
            if not self._stopping.is_set():
                self._outdated.set()
                self._worker.request_stop(math.inf)
        self._wakeup.set()

    def stop(self, release_in: float) -> None:
        """Stop the worker and wait for it, at most a few seconds longer than `release_in`.

        If it is interrupted, running jobs are released immediately and the interrupt is raised again.
        """
        try:
            self.request_stop(release_in)
            ended = self._ended.wait(release_in + _STOP_GRACE)
        except BaseException:
            self.request_stop(0.0)
            self._ended.wait(_STOP_GRACE)
            raise
        if ended:
            self._thread.join()
        else:
            log.warning("the embedded worker did not stop in time: its jobs are requeued when its lease expires")

    def _loop(self) -> None:
        crashes = 0
        reason: str | None = None
        try:
            while not self._stopping.is_set():
                begun = monotonic()
                reason = self._work(reason)
                if self._stopping.is_set():
                    return
                crashes = 1 if monotonic() - begun >= _STABLE_AFTER else crashes + 1
                wait = min(_MIN_DELAY * 2 ** (crashes - 1), _MAX_DELAY) * (0.75 + random.random() / 2)  # noqa: S311
                self._wait_to_restart(reason, wait)
        finally:
            for worker in self._draining:
                worker.wait()
            self._ended.set()

    def _work(self, previous_crash: str | None) -> str:
        """Run a worker until it exits and return the reason. `previous_crash` is the reason for its predecessor's exit."""
        try:
            if previous_crash is not None:
                self._replace(previous_crash)
            while self._serve():
                with self._lock:
                    self._draining.append(self._worker)
                self._replace(None)
        except Exception as error:  # noqa: BLE001  # every startup failure is retried
            return f"{type(error).__name__}: {error}"
        return self._worker.trouble or "it exited unexpectedly"

    def _serve(self) -> bool:
        """Start the worker. Return true when it must be replaced, and false when it has exited."""
        self._worker._on_end = self._wakeup.set
        self._worker._on_request = self._requested
        self._share_slots()
        self._worker.start()
        self.down = False
        while True:
            self._wakeup.clear()
            has_ended = self._worker.wait(0)
            if self._outdated.is_set() and not self._stopping.is_set():
                return True
            if has_ended:
                return False
            self._wakeup.wait(_TICK if self._draining else None)
            self._share_slots()

    def _requested(self, request: str) -> None:
        """Apply an operator's request to the current worker, even if one that it has replaced got it."""
        if request == WorkerRequest.STOP:
            self.dismissed = True
            if not self._stopping.is_set():
                self.request_stop(self._worker.shutdown_timeout)
        elif request in (WorkerRequest.QUIET, WorkerRequest.RESUME):
            with self._lock:
                self._worker._set_quiet(request == WorkerRequest.QUIET)

    def _share_slots(self) -> None:
        """Count the jobs of replaced workers against the concurrency."""
        with self._lock:
            self._draining = [worker for worker in self._draining if not worker.wait(0)]
        self._worker._slots.withhold([each.job.queue for worker in self._draining for each in list(worker._slots.in_flight)])

    def _replace(self, crash: str | None) -> None:
        while self._outdated.is_set():  # a cell or a module usually declares several things
            self._outdated.clear()
            self._stopping.wait(_TICK)
        worker = self._make(Successor)
        if crash is not None:
            worker.report_crash(crash)
        with self._lock:
            worker._set_quiet(self._worker._registration.quiet)
            self._worker = worker
            if self._release_in is not None:
                worker.request_stop(self._release_in)
            elif self._outdated.is_set():
                worker.request_stop(math.inf)

    def _wait_to_restart(self, reason: str, wait: float) -> None:
        self.down = True
        with self._crash_reported(reason, wait):
            # Logging itself may be what failed. If it blocks, so would the next worker, so the restart waits for it.
            with suppress(Exception):
                log.error("the embedded worker crashed (%s); restarting in %.1f s", reason, wait)
            until = monotonic() + wait
            while not (self._stopping.is_set() or self._outdated.is_set()) and self._wakeup.wait(until - monotonic()):
                self._wakeup.clear()

    @contextmanager
    def _crash_reported(self, reason: str, wait: float) -> Iterator[None]:
        """List the worker as down in the store for the duration of the block, if the store accepts the write."""
        row = self._worker.crash_row(reason, wait + _CRASH_ROW_LEASE)
        with suppress(Exception):
            self._app.store.join(row, self._app.now())
        try:
            yield
        finally:
            with suppress(Exception):
                self._app.store.leave(row.id, self._app.now())
