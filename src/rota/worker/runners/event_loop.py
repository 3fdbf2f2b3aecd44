"""A worker's coroutine jobs on one event loop, and the means to find a job that blocks it."""

from __future__ import annotations

import asyncio
import logging
import sys
import threading
import traceback
from asyncio import Handle
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from types import CodeType, FrameType

from rota._utils.clock import monotonic
from rota._utils.loops import ThreadLoop
from rota.execution.attempt import SHUTDOWN, Attempt, aperform, failed_to_run
from rota.execution.stacks import gc_paused
from rota.execution.starts import needs_record
from rota.model import Again, Failed, Outcome, Released
from rota.tasks.current_job import entered
from rota.tasks.environment import Environment
from rota.tasks.job import Job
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

    def __init__(self, slots: Slots, start_attempts: StartAttempts, environment: Environment, number: int) -> None:
        """The first loop is the environment's. Raises `RuntimeError` or `OSError` if no thread or loop can be created."""
        self._environment = environment
        self._slots = slots
        self._start_attempts = start_attempts
        self._is_first = number == 1
        self._lock = threading.Lock()
        self._queued: set[Attempt] = set()
        self._started: set[Attempt] = set()
        self._tasks: set[asyncio.Task[None]] = set()
        self._closed = threading.Event()
        self._ping_pending = False
        self._missed_pings = 0
        self.blocked = False
        """Whether the loop was found unresponsive and has not responded since. A blocked loop accepts no jobs."""
        self._events = environment.events if self._is_first else ThreadLoop(f"rota-loop-{number}")
        self._is_borrowed = self._is_first and environment.borrowed
        self._loop = self._events.get()
        self.thread = self._events.thread

    @property
    def ended(self) -> bool:
        """Whether the loop is the program's, and the program has ended it."""
        return self._is_borrowed and self._environment.ended

    def start(self, attempts: Sequence[Attempt]) -> bool:
        """Schedule these attempts with a single wake-up of the loop. Return false if the loop is blocked or has ended."""
        if not self._take(attempts):
            return False
        self._call_soon(partial(self._launch, attempts))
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
        self._call_soon(self._pong)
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
            if self._is_first:
                self._environment.blocked = True
            moved = list(self._queued)
            self._queued.clear()
            # Under the lock, so that a late `_pong` finds the attempts suspended.
            return moved + self._slots.suspend([attempt for attempt in self._started if attempt is not blocker])

    def close(self) -> None:
        """Cancel running jobs. Returns immediately."""
        self._call_soon(self._end)

    def join(self, timeout: float) -> None:
        """Wait for `close` to take effect, and stop the loop unless it is the environment's."""
        if not self._is_first:
            self._events.close(timeout if self._closed.wait(timeout) else 0.0)
        elif self._loop.is_running() and not self._closed.wait(timeout):
            with self._lock:
                self._environment.blocked = not self._closed.is_set()

    def _call_soon(self, call: Callable[[], object]) -> None:
        with suppress(RuntimeError):  # the program has closed its loop; the watchdog moves the jobs
            self._loop.call_soon_threadsafe(call)

    def _take(self, attempts: Sequence[Attempt]) -> bool:
        with self._lock:
            if self.blocked or self.ended:
                return False
            self._queued.update(attempts)
            return True

    def _launch(self, attempts: Sequence[Attempt]) -> None:
        """Create a task for each attempt in a fresh context: this may be called from the context of an ended job."""
        for attempt in attempts:
            task = self._loop.create_task(self._run(attempt), context=self._environment.context.copy(), name=attempt.job.task)
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
            if self._is_borrowed:
                self._environment.jobs.add(task)
                task.add_done_callback(self._environment.jobs.discard)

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
        attempt.on_interrupt(partial(self._call_soon, task.cancel))
        try:
            self._slots.check_lease(attempt)
            if not (attempt.task.batching or needs_record(attempt)) or (outcome := await self._recorded(attempt)) is None:
                self._slots.start_timer(attempt)
                outcome = await aperform(attempt)
        except Exception as error:  # noqa: BLE001  # an escaping error would leak the slot and the job
            outcome = failed_to_run(attempt, error)
        attempt.on_interrupt(None)
        if self._is_borrowed and isinstance(outcome, Failed | Again) and not attempt.interrupted and self.ended:
            outcome = Released("the program ended its event loop")
        return self._slots.end(attempt, outcome)

    async def _recorded(self, attempt: Attempt) -> Outcome | None:
        """Wait until the attempt's start is recorded. Return its outcome if it must not start."""
        since = monotonic()
        try:
            refusal = await asyncio.wrap_future(self._slots.starts.submit(attempt))
        except asyncio.CancelledError:
            attempt.request_stop(SHUTDOWN)  # without an earlier request, the loop is closing
            return None
        if refusal is None:
            self._slots.check_recorded(attempt, since)
        return refusal

    def _pong(self) -> None:
        with self._lock:
            self._ping_pending = False
            if not self.blocked:
                return
            self.blocked = False
            if self._is_first:
                self._environment.blocked = False
            self._slots.resume(list(self._started))
        log.warning("the event loop of thread %s is responsive again: its jobs resume", self.thread.name)

    def _end(self) -> None:
        for task in self._tasks:
            task.cancel()
        self._loop.call_later(0.1 if self._tasks else 0, self._ended)

    def _ended(self) -> None:
        with self._lock:
            self._closed.set()
            if self._is_first:
                self._environment.blocked = False

    def keeps_jobs(self, blocker: Attempt | None) -> bool:
        """Return whether jobs must wait for this blocked loop, because they share clients that work on no other."""
        if not self._is_first or self.ended:
            return False
        if self._environment.has_async_resources:
            return True
        if not self._is_borrowed or _waits_for_job(self.thread):
            return False
        return blocker is not None or self._environment.serves_requests  # a script may be polling for its jobs


@gc_paused
def _waits_for_job(thread: threading.Thread) -> bool:
    frame = sys._current_frames().get(thread.ident or 0)
    while frame is not None and frame.f_code is not Job.wait.__code__:
        frame = frame.f_back
    return frame is not None


@gc_paused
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
