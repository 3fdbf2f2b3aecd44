"""Graceful shutdown: releases unfinished jobs at the deadline, and ends the process even if jobs left threads running."""

from __future__ import annotations

import logging
import math
import os
import sys
import threading
from collections.abc import Collection, Sequence

from rota._utils.clock import monotonic
from rota.execution.attempt import LOST, SHUTDOWN, Attempt
from rota.model import Released
from rota.worker import primitives
from rota.worker.dispatch.limits.permit_keeper import release_kept_permits
from rota.worker.slots import Slots

_INTERRUPT_GRACE = 1.0
"""Seconds that interrupted jobs have to stop before they are released."""

log = logging.getLogger("rota")
_EXIT_GRACE = 5.0
"""Seconds allowed for Python's normal exit."""
_FLUSH_GRACE = 10.0
"""Seconds allowed for the forced exit of a hung worker to release permits and flush the logs."""


class Shutdown:
    """The state of a graceful shutdown. Any thread may call `begin`; the rest is for the dispatcher thread."""

    def __init__(self, slots: Slots) -> None:
        self._slots = slots
        self.begun = False
        """Whether the worker has stopped claiming."""
        self._begun = primitives.event()
        self._release_at: float | None = None
        self.interrupt_backoff = primitives.event()
        """Set by each call of `begin`, to end a wait for an unavailable store."""

    def begin(self, release_in: float) -> None:
        """Stop claiming, and release unfinished jobs in `release_in` seconds. A later call can only shorten that time.

        With infinity the worker drains: running jobs are not asked to stop.
        """
        at = monotonic() + release_in
        self._release_at = at if self._release_at is None else min(at, self._release_at)
        self.begun = True
        self._ask_to_stop()  # not only in `step`: a job's program may have got the same signal
        self._begun.set()
        self.interrupt_backoff.set()

    @property
    def draining(self) -> bool:
        """Whether the shutdown has no deadline."""
        return self._release_at == math.inf

    def wait(self, seconds: float) -> None:
        """Sleep for this long, or until shutdown begins."""
        self._begun.wait(seconds)

    def past_deadline(self, by: float = 0.0) -> bool:
        """Return whether the shutdown deadline passed at least `by` seconds ago."""
        return self._release_at is not None and monotonic() >= self._release_at + by

    def step(self) -> None:
        """Release waiting jobs and ask running ones to stop. After the deadline, interrupt and release those too."""
        release_jobs(self._slots, self._slots.take_waiting(), "the worker shuts down")
        if self.draining:
            return
        self._ask_to_stop()
        if not self.past_deadline():
            return
        is_over = self.past_deadline(_INTERRUPT_GRACE)
        for attempt in list(self._slots.in_flight):
            self._slots.was_forced = True
            if not attempt.interrupted:
                attempt.interrupt(SHUTDOWN, force=is_over)
        if is_over:
            for attempt in list(self._slots.in_flight):
                self._slots.cut_off(attempt, _released(attempt, "the worker shut down before it ended"))
        for attempt in list(self._slots.delays):
            self._slots.end_delay(attempt, gave_up="the worker shuts down")

    def _ask_to_stop(self) -> None:
        if self.draining:
            return
        for attempt in list(self._slots.in_flight):
            attempt.request_stop(SHUTDOWN)

    def next_at(self) -> float:
        """Return when `step` is next due."""
        now = monotonic()
        if self._release_at is None:
            return now + 0.1
        return max(self._release_at, now + 0.05)


def release_jobs(slots: Slots, attempts: Sequence[Attempt], reason: str) -> None:
    """Requeue these attempts' jobs without using an attempt. A job that has not started keeps its position in the queue."""
    for attempt in attempts:
        attempt.stop_clock()
        slots.end(attempt, _released(attempt, reason))


def _released(attempt: Attempt, reason: str) -> Released:
    return Released("the lease was lost" if attempt.stop == LOST else reason, keeps_position=attempt.started is None)


def ensure_exit(status: int, known: Collection[threading.Thread], *, is_hung: bool = False) -> None:
    """Force the process to exit with this status in a few seconds if threads other than `known` are still running.

    Call this last, so that the program's own cleanup has time to run. At exit Python waits for threads such as those of
    `asyncio.to_thread`. A thread left by a released job could keep the process alive until a supervisor kills it.

    The logs are flushed however long that takes, unless the worker `is_hung`: they may be the cause.
    """
    remaining = [thread for thread in threading.enumerate() if thread not in known]
    if remaining:
        threading.Thread(target=_force_exit, args=(status, remaining), name="rota-exit", daemon=True).start()
    if remaining and is_hung:
        threading.Thread(target=_exit_without_flush, args=(status,), name="rota-exit", daemon=True).start()


def _force_exit(status: int, remaining: Collection[threading.Thread]) -> None:
    threading.Event().wait(_EXIT_GRACE)
    names = ", ".join(thread.name for thread in remaining if thread.is_alive())
    log.warning("forcing the process to exit while threads started by jobs are still running: %s", names)
    release_kept_permits()
    logging.shutdown()
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(status)


def _exit_without_flush(status: int) -> None:
    """End the process even if a log that nobody reads blocks both Python's exit and `_force_exit`."""
    threading.Event().wait(_EXIT_GRACE + _FLUSH_GRACE)
    os._exit(status)
