"""Bounds a shutdown, whatever the store and the network do. Threads that are blocked in a store call are left behind."""

from __future__ import annotations

import logging
import math
import threading
from collections.abc import Callable
from contextlib import suppress
from contextvars import copy_context

from rota._utils.clock import monotonic
from rota.worker import primitives
from rota.worker.shutdown import Shutdown
from rota.worker.slots import Slots
from rota.worker.stop_log import log_or_go_on

_GRACE = 4.0
"""Seconds past the shutdown timeout in which to interrupt and release jobs and to leave the store."""
_FORCED_GRACE, _FORCED_IDLE_GRACE = 2.25, 1.25
"""The same after a second signal, with and without running jobs. These have a second to stop before the store is called."""
_CALL_GRACE, _LATE_CALL_GRACE = 1.0, 0.15
"""Seconds that a cleanup call gets at least, before and after the store has failed to respond in time."""
_TICK = 0.1
_STALL = 0.5
"""Seconds without a step of the dispatcher after which the watchdog stops the jobs in its place."""
_GIVING_UP = "the store does not respond during shutdown, or the dispatcher is hung: jobs are requeued within a lease"


class ShutdownWatchdog:
    """A thread that stands in for a dispatcher that is blocked during a shutdown, and ends the worker if it stays blocked.

    `stepped_at` returns the time of the dispatcher's latest step. `end` closes the worker without the dispatcher.
    """

    def __init__(self, slots: Slots, stepped_at: Callable[[], float], end: Callable[[], None]) -> None:
        self._slots = slots
        self._shutdown = Shutdown(slots)
        self._stepped_at = stepped_at
        self._end = end
        self._give_up_at = math.inf
        self._lock = threading.RLock()  # a signal handler may request a stop
        self._dispatcher_ended = primitives.event()
        self.gave_up = False
        """Whether a thread has been left behind."""

    def begin(self, release_in: float) -> None:
        """Start watching a shutdown that releases jobs in `release_in` seconds. A later call can only shorten it."""
        with self._lock:
            first = not self._shutdown.begun
            self._shutdown.begin(release_in)
            forced = _FORCED_GRACE if self._slots.in_flight else _FORCED_IDLE_GRACE
            grace = _GRACE if first or release_in else forced
            self._give_up_at = min(self._give_up_at, monotonic() + release_in + grace)
        if first and not self._dispatcher_ended.is_set():
            with suppress(RuntimeError):  # no thread can be started: the connections' own deadlines still apply
                primitives.thread("rota-shutdown", copy_context().run, self._watch).start()

    def dispatcher_ended(self, shutdown_timeout: float) -> None:
        """Stop watching the dispatcher. If it ended without a deadline, the time for the cleanup starts now."""
        self._dispatcher_ended.set()
        if not self._shutdown.begun or self._shutdown.draining:
            self.begin(shutdown_timeout)

    def run(self, *calls: Callable[[], object]) -> bool:
        """Make cleanup calls that may block on the store, side by side. Return whether all ended in time.

        Raises the first error of a call.
        """
        errors: list[BaseException] = []

        def guarded(call: Callable[[], object]) -> None:
            try:
                call()
            except BaseException as error:  # noqa: BLE001  # raised again in the caller's thread
                errors.append(error)

        threads = []
        for call in calls:
            thread = primitives.thread("rota-cleanup", copy_context().run, guarded, call)
            try:
                thread.start()
                threads.append(thread)
            except RuntimeError:  # the interpreter is exiting, or the system is out of threads
                guarded(call)
        at_least = monotonic() + (_LATE_CALL_GRACE if self.gave_up else _CALL_GRACE)
        for thread in threads:
            while thread.is_alive() and (left := max(self._give_up_at, at_least) - monotonic()) > 0:
                thread.join(min(left, _TICK))  # a second signal may shorten the time
        if errors:
            raise errors[0]
        ended = not any(thread.is_alive() for thread in threads)
        self.gave_up |= not ended
        return ended

    def _watch(self) -> None:
        while not self._dispatcher_ended.wait(min(_TICK, max(0.0, self._give_up_at - monotonic()))):
            if monotonic() - self._stepped_at() > _STALL:
                self._shutdown.step()
            if monotonic() >= self._give_up_at:
                self.gave_up = True
                log_or_go_on(logging.WARNING, _GIVING_UP)
                self._end()
                return
