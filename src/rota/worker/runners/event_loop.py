"""An event loop in its own thread, with its coroutine jobs and the means to find a job that blocks it."""

from __future__ import annotations

import asyncio
import logging
import sys
import threading
import traceback
from asyncio import Handle
from collections.abc import Callable, Sequence
from contextvars import Context
from functools import partial
from types import CodeType, FrameType

from rota._utils.event_loops import new_event_loop
from rota.execution.attempt import Attempt, aperform, failed_to_run
from rota.tasks.current_job import entered
from rota.worker.slots import Slots

log = logging.getLogger("rota")

_MAX_FRAMES = 12
"""The number of innermost stack frames to log."""


_CALLBACK: CodeType = Handle._run.__code__


StartAttempts = Callable[[Sequence[Attempt]], None]


class Loop:
    """Runs coroutine jobs concurrently and responds to the watchdog's pings.

    Public methods are for other threads. Jobs run entirely in the loop's thread.
    """

    def __init__(self, slots: Slots, start_attempts: StartAttempts, number: int) -> None:
        """Start the thread. Raises `RuntimeError` or `OSError` if the system is out of threads or file descriptors."""
        self._slots = slots
        self._start_attempts = start_attempts
        self._is_first = number == 1
        self._lock = threading.Lock()
        self._queued: set[Attempt] = set()
        self._started: set[Attempt] = set()
        self._tasks: set[asyncio.Task[None]] = set()
        self._closing = False
        self._ping_pending = False
        self._missed_pings = 0
        self.blocked = False
        """Whether the loop was found unresponsive and has not responded since. A blocked loop accepts no jobs."""
        self._loop = new_event_loop()
        name = "rota-loop" if self._is_first else f"rota-loop-{number}"
        self.thread = threading.Thread(target=self._serve, name=name, daemon=True)
        try:
            self.thread.start()
        except RuntimeError:
            self._loop.close()
            raise

    def start(self, attempts: Sequence[Attempt]) -> bool:
        """Schedule these attempts with a single wake-up of the loop. Return false if the loop is blocked."""
        if not self._take(attempts):
            return False
        self._loop.call_soon_threadsafe(self._launch, attempts)
        return True

    def attempts(self) -> list[Attempt]:
        """Return the attempts on this loop, started or not."""
        with self._lock:
            return [*self._started, *self._queued]

    def ping(self) -> int:
        """Ping the loop, and return how many consecutive calls have found the previous ping still pending."""
        with self._lock:
            if self._ping_pending:
                self._missed_pings += 1
                return self._missed_pings
            self._ping_pending = True
            self._missed_pings = 0
        self._loop.call_soon_threadsafe(self._pong)
        return 0

    def mark_blocked(self, blocker: Attempt | None) -> list[Attempt] | None:
        """Mark the loop as blocked and return the attempts to start elsewhere, or `None` if it has just responded.

        These are its unstarted attempts, and waiting jobs that take over the slots of its suspended ones. Only `blocker` keeps
        its slot, because it is running.
        """
        with self._lock:
            if not self._ping_pending:
                return None
            self.blocked = True
            moved = list(self._queued)
            self._queued.clear()
            # Under the lock, so that a late `_pong` finds the attempts suspended.
            return moved + self._slots.suspend([attempt for attempt in self._started if attempt is not blocker])

    def close(self) -> None:
        """Cancel running jobs, wait briefly for them to end and stop the loop."""
        self._loop.call_soon_threadsafe(self._end)

    def _serve(self) -> None:
        loop = self._loop
        asyncio.set_event_loop(loop)
        while not self._closing:
            try:
                loop.run_forever()
            except BaseException:  # asyncio propagates SystemExit from a task that a job created
                log.warning("something on the event loop tried to stop it; the loop keeps running", exc_info=True)
        loop.run_until_complete(loop.shutdown_asyncgens())
        loop.close()

    def _take(self, attempts: Sequence[Attempt]) -> bool:
        with self._lock:
            if self.blocked:
                return False
            self._queued.update(attempts)
            return True

    def _launch(self, attempts: Sequence[Attempt]) -> None:
        """Create a task for each attempt in a fresh context: this may be called from the context of an ended job."""
        for attempt in attempts:
            task = self._loop.create_task(self._run(attempt), context=Context(), name=attempt.job.task)
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def _run(self, attempt: Attempt) -> None:
        with self._lock:
            if attempt not in self._queued:  # it moved to another loop while this one was blocked
                return
            self._queued.remove(attempt)
            self._started.add(attempt)
        kept = await self._perform(attempt)
        with self._lock:
            self._started.remove(attempt)
        next_attempt = self._slots.next() if kept else None
        if next_attempt is None:
            return
        # The first loop keeps its slot's next job. Other loops pass theirs on, so that work returns to the first.
        if next_attempt.task.on_loop and self._is_first and self._take([next_attempt]):
            self._loop.call_soon(self._launch, [next_attempt])
        else:
            self._start_attempts([next_attempt])

    async def _perform(self, attempt: Attempt) -> bool:
        """Run the attempt and record its outcome. Return false if its slot was reassigned."""
        # Set this before checking whether the job should stop, so that a later stop request can cancel it.
        task = asyncio.current_task()
        assert task is not None
        attempt.cancel = partial(self._loop.call_soon_threadsafe, task.cancel)
        try:
            self._slots.check_lease(attempt)
            self._slots.start_timer(attempt)
            outcome = await aperform(attempt)
        except Exception as error:  # noqa: BLE001  # an escaping error would leak the slot and the job
            outcome = failed_to_run(attempt, error)
        attempt.cancel = None
        return self._slots.end(attempt, outcome)

    def _pong(self) -> None:
        with self._lock:
            self._ping_pending = False
            if not self.blocked:
                return
            self.blocked = False
            self._slots.resume(list(self._started))
        log.warning("the event loop of thread %s answers again: its jobs resume", self.thread.name)

    def _end(self) -> None:
        self._closing = True
        for task in self._tasks:
            task.cancel()
        self._loop.call_later(0.1 if self._tasks else 0, self._loop.stop)


def find_blocking_task(thread: threading.Thread, attempts: Sequence[Attempt]) -> tuple[Attempt | None, str]:
    """Return the attempt that a loop's thread is executing, if it can be identified, and its formatted stack."""
    by_id = {attempt.job.id: attempt for attempt in attempts}
    inner: list[FrameType] = []
    frame = sys._current_frames().get(thread.ident or 0)
    blocker = None
    while frame is not None and (blocker := by_id.get(_job_of(frame))) is None:
        inner.append(frame)
        frame = frame.f_back
    calls = [(each, each.f_lineno or 0) for each in inner[:_MAX_FRAMES]]
    summary = traceback.StackSummary.extract(iter(calls))
    summary.reverse()
    return blocker, "".join(summary.format()).rstrip()


def _job_of(frame: FrameType) -> str:
    """Return the id of the job that this frame belongs to, or an empty string if the frame does not show it."""
    if frame.f_code is aperform.__code__:
        attempt: Attempt = frame.f_locals[frame.f_code.co_varnames[0]]  # its first parameter
        return attempt.job.id
    if frame.f_code is _CALLBACK:
        # A task or callback created by a job has a copy of that job's context.
        context = getattr(frame.f_locals.get("self"), "_context", None)
        job = None if context is None else entered(context)
        return "" if job is None else job.id
    return ""
