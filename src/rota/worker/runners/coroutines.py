"""Runs coroutine tasks on one event loop, and on additional loops while that one is blocked.

A coroutine that never yields cannot be stopped. A watchdog therefore pings the loops. A blocked loop keeps the jobs that have
started on it, and all others move to another loop.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Sequence

from rota._utils.clock import SECOND, monotonic
from rota.execution.attempt import SHUTDOWN, Attempt
from rota.model import Released
from rota.tasks.environment import Environment
from rota.worker.runners.event_loop import Loop, find_blocking_task
from rota.worker.slots import Slots

log = logging.getLogger("rota")

BLOCKED_AFTER = 5.0
"""Seconds without a reply to a ping after which a loop counts as blocked."""
BLOCKED_AFTER_AT_SHUTDOWN = 1.0
"""The same during shutdown, when jobs have little time left to start on another loop."""
_PING_INTERVAL = 0.5
"""Seconds between pings. Each wakes a loop that has jobs; idle loops are not pinged."""
_CLOSE_TIMEOUT = 2.0
"""Seconds that the loops have to stop at shutdown. A blocked loop ends with the process."""


class Coroutines:
    """The worker's event loops. The first starts with the first coroutine job, and another when all are blocked.

    A watchdog thread detects blocked loops by pinging each loop that has jobs.
    """

    def __init__(self, slots: Slots, start_attempts: Callable[[Sequence[Attempt]], None], environment: Environment) -> None:
        self._environment = environment
        self._reported = False
        self._slots = slots
        self._start_attempts = start_attempts
        self._lock = threading.Lock()
        self._loops: list[Loop] = []
        # A loop can be blocked by a job with a slot, a job whose slot was reassigned, or a task that an ended job left.
        self._max_loops = 2 * slots.capacity + 1
        self._busy = threading.Event()
        self._closing = threading.Event()
        self._watchdog: threading.Thread | None = None

    def start(self, attempts: Sequence[Attempt]) -> None:
        """Run these attempts, which have slots, on the first loop that is not blocked."""
        started = False
        while not started:
            loop = self._available_loop()
            if loop is None:
                self._release(attempts)
                return
            started = loop.start(attempts)
        if not self._busy.is_set():  # is_set is far cheaper than set
            self._busy.set()

    def close(self) -> None:
        """Cancel running jobs, wait briefly and stop the loops."""
        self._closing.set()
        self._busy.set()
        with self._lock:
            loops = list(self._loops)
        for loop in loops:
            loop.close()
        end = monotonic() + _CLOSE_TIMEOUT
        for loop in reversed(loops):
            loop.join(max(0.1, end - monotonic()))
        if self._watchdog is not None:
            self._watchdog.join(max(0.0, end - monotonic()))

    def _available_loop(self) -> Loop | None:
        """Return the oldest loop that is not blocked, or a new one. Return `None` if no loop can be created."""
        with self._lock:
            for loop in self._loops:
                if not (loop.blocked or loop.ended):
                    return loop
            if len(self._loops) == self._max_loops:
                log.error("%d event loops are blocked, which is the maximum: the job is released", self._max_loops)
                return None
            try:
                if self._watchdog is None:
                    watchdog = threading.Thread(target=self._serve, name="rota-loop-watchdog", daemon=True)
                    watchdog.start()
                    self._watchdog = watchdog
                loop = Loop(self._slots, self._start_attempts, self._environment, len(self._loops) + 1)
            except (RuntimeError, OSError) as error:
                log.error("no event loop can be started (%s): the job is released", error)
                return None
            self._loops.append(loop)
            return loop

    def _release(self, attempts: Sequence[Attempt]) -> None:
        """Release jobs for which there is no loop. Their slots pass to waiting jobs, which may be released in turn."""
        left = list(attempts)
        synchronous: list[Attempt] = []
        while left:
            if self._slots.end(left.pop(), Released("there was no event loop for it", SECOND)):
                next_attempt = self._slots.next()
                if next_attempt is not None:
                    (left if next_attempt.task.on_loop else synchronous).append(next_attempt)
        if synchronous:
            self._start_attempts(synchronous)

    def _serve(self) -> None:
        """Check the loops while they have jobs, and sleep otherwise."""
        while self._busy.wait() and not self._closing.wait(_PING_INTERVAL):
            self._busy.clear()  # before the check: a job that arrives later sets it again
            try:
                again = self._check_loops()
            except Exception:
                log.exception("unexpected error in the event loop watchdog; retrying")
                again = True
            if again or self._closing.is_set():  # `close` may have set it just before it was cleared
                self._busy.set()

    def _check_loops(self) -> bool:
        """Ping each loop that has jobs, and return whether there was one."""
        any_running = False
        for loop in list(self._loops):
            attempts = loop.attempts()
            if loop.blocked or not attempts:
                continue
            any_running = True
            threshold = BLOCKED_AFTER_AT_SHUTDOWN if any(attempt.stop == SHUTDOWN for attempt in attempts) else BLOCKED_AFTER
            # Count pings, not seconds: no loop is at fault if the whole process was suspended.
            missed = loop.ping()
            self._reported = self._reported and missed > 0
            if missed * _PING_INTERVAL >= threshold or (missed and loop.ended):
                self._replace(loop, attempts, threshold)
        return any_running

    def _replace(self, loop: Loop, attempts: Sequence[Attempt], threshold: float) -> None:
        """Mark a loop as blocked, move the jobs that can be moved and log the blocking job."""
        blocker, trace = find_blocking_task(loop.thread, attempts)
        who = "something" if blocker is None else f"{blocker.job.task} (job {blocker.job.id})"
        if loop.keeps_jobs(blocker):
            if not self._reported:
                self._reported = True
                log.error(
                    "%s has blocked the event loop for %g s; async jobs must wait, because they share clients on that loop. "
                    "Put blocking or CPU-bound code in a synchronous task. Blocked at:\n%s",
                    who,
                    threshold,
                    trace,
                )
            return
        moved = loop.mark_blocked(blocker)
        if moved is None:
            return
        self._start_attempts(moved)
        if loop.ended:
            return
        log.error(
            "%s has blocked the event loop for %g s; %d jobs move to another loop, and those already started must wait. "
            "Put blocking or CPU-bound code in a synchronous task. Blocked at:\n%s",
            who,
            threshold,
            len(moved),
            trace,
        )
