"""Runs a worker's coroutine jobs on one event loop. A client that jobs share would not work on a second."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial

from rota._utils.loops import EventLoop, ThreadLoop
from rota.execution.attempt import SHUTDOWN, Attempt
from rota.execution.outcomes import failed_to_run
from rota.execution.perform import aperform
from rota.execution.shortages import NO_LOOP, log_shortage
from rota.execution.starts import needs_record
from rota.model import Again, Failed, Outcome, Released
from rota.tasks.resources.environment import Environment
from rota.worker.runners.loop_watchdog import LoopOwner, LoopWatchdog
from rota.worker.slots import Slots

_CLOSE_TIMEOUT = 2.0
"""Seconds that the loop has to cancel its jobs at shutdown. A blocked loop ends with the process."""
_LOOP_ENDED = Released("the program ended its event loop")


class Coroutines:
    """Runs jobs concurrently on the environment's loop, or on one of its own once the program has ended that.

    Public methods are for other threads. Jobs run entirely in the loop's thread.
    """

    def __init__(self, slots: Slots, environment: Environment, owner: LoopOwner) -> None:
        self._environment = environment
        self._slots = slots
        self._lock = threading.Lock()
        self._queued: set[Attempt] = set()
        self._started: dict[Attempt, asyncio.AbstractEventLoop] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self._closed = threading.Event()
        self.events: EventLoop = environment.events
        self.watchdog = LoopWatchdog(self, slots, environment, owner)

    def start(self, attempts: Sequence[Attempt]) -> None:
        """Schedule these attempts, which have slots, with a single wake-up of the loop. A blocked loop releases them."""
        if (refusal := self.watchdog.refusal) is not None:
            self._release(attempts, refusal)
            return
        try:
            self.replace_ended_loop()
            self.events.get()
            with self._lock:
                self.watchdog.ensure_thread()
                self._queued.update(attempts)
        except (RuntimeError, OSError) as error:
            log_shortage("event loop", error)
            self._release(attempts, NO_LOOP)
            return
        self.call_soon(partial(self._launch, attempts))
        self.watchdog.wake()

    def attempts(self) -> tuple[list[Attempt], list[Attempt]]:
        """Return the attempts that the loop has taken up, including abandoned ones, and those that it has not."""
        with self._lock:
            return list(self._started), list(self._queued)

    def release_queued(self, outcome: Released) -> None:
        """Release the attempts that the loop has not taken up."""
        with self._lock:
            queued, self._queued = self._queued, set()
        self._release(list(queued), outcome)

    def call_soon(self, call: Callable[[], object]) -> None:
        if (loop := self.events.loop) is not None:
            _call_soon(loop, call)

    def replace_ended_loop(self) -> None:
        """Start a loop if the program has ended its own loop, on which this worker ran jobs."""
        if not (self._is_borrowed and self._environment.ended):
            return
        with self._lock:
            if not self._is_borrowed:
                return
            events = ThreadLoop("rota-loop")
            events.get()
            self.events = events
            queued = list(self._queued)
        self.call_soon(partial(self._launch, queued))
        self.watchdog.reset()

    def release_orphans(self) -> None:
        """Release the jobs of a loop that the program has closed without cancelling them."""
        with self._lock:
            orphans = [attempt for attempt, loop in self._started.items() if loop.is_closed()]
            for attempt in orphans:
                del self._started[attempt]
        self._release(orphans, _LOOP_ENDED)

    def close(self) -> None:
        """Cancel running jobs and wait briefly. Stop the loop unless it is the environment's."""
        self.watchdog.close()
        if (loop := self.events.loop) is None:
            return
        self.call_soon(self._end)
        if self.events is not self._environment.events:
            self.events.close(_CLOSE_TIMEOUT if self._closed.wait(_CLOSE_TIMEOUT) else 0.0)
        elif loop.is_running() and not self._closed.wait(_CLOSE_TIMEOUT):
            with self._lock:
                self._environment.blocked = not self._closed.is_set()

    @property
    def _is_borrowed(self) -> bool:
        return self._environment.borrowed and self.events is self._environment.events

    def _release(self, attempts: Sequence[Attempt], outcome: Released) -> None:
        """Release jobs that cannot run. Their slots pass to waiting jobs, which may be released in turn."""
        left = list(attempts)
        synchronous: list[Attempt] = []
        while left:
            if self._slots.end(left.pop(), outcome) and (next_attempt := self._slots.next()) is not None:
                (left if next_attempt.task.on_loop else synchronous).append(next_attempt)
        if synchronous:
            self._slots.start(synchronous)

    def _launch(self, attempts: Sequence[Attempt]) -> None:
        """Create a task for each attempt in a fresh context: this may be called from the context of an ended job."""
        loop = asyncio.get_running_loop()
        is_borrowed = self._is_borrowed
        if loop is not self.events.loop:  # it has ended, and its successor has these attempts
            return
        for attempt in attempts:
            run = self._run(attempt, loop, is_borrowed)
            task = loop.create_task(run, context=self._environment.context.copy(), name=attempt.job.task)
            if not task.done():  # as an eager one may be
                self._tasks.add(task)
            if is_borrowed:
                self._environment.jobs.add(task)
                task.add_done_callback(self._environment.jobs.discard)

    async def _run(self, attempt: Attempt, loop: asyncio.AbstractEventLoop, is_borrowed: bool) -> None:
        task = asyncio.current_task()
        assert task is not None
        try:
            with self._lock:
                if attempt not in self._queued:  # it was released while the loop was blocked
                    return
                self._queued.remove(attempt)
                self._started[attempt] = loop
            outcome = await self._perform(attempt, task, loop)
        finally:
            self._tasks.discard(task)  # a done callback would take the loop another turn
        if is_borrowed and isinstance(outcome, Failed | Again) and not attempt.interrupted and self._environment.ended:
            outcome = _LOOP_ENDED
        kept = self._slots.end(attempt, outcome)
        with self._lock:
            self._started.pop(attempt, None)
        if not kept or (next_attempt := self._slots.next()) is None:
            return
        if next_attempt.task.on_loop and not (is_borrowed and self._environment.ended):
            with self._lock:
                self._queued.add(next_attempt)
            if loop.get_task_factory() is None:
                self._launch([next_attempt])
            else:  # an eager task would start inside this one
                loop.call_soon(self._launch, [next_attempt])
            self.watchdog.wake()
        else:
            self._slots.start([next_attempt])

    async def _perform(self, attempt: Attempt, task: asyncio.Task[None], loop: asyncio.AbstractEventLoop) -> Outcome:
        # Set this before checking whether the job should stop, so that a later stop request can cancel it.
        attempt.on_interrupt(partial(_call_soon, loop, task.cancel))
        try:
            self._slots.check_lease(attempt)
            if not (attempt.task.batching or needs_record(attempt)) or (outcome := await self._recorded(attempt)) is None:
                self._slots.start_timer(attempt)
                outcome = await aperform(attempt)
        except Exception as error:  # noqa: BLE001  # an escaping error would leak the slot and the job
            outcome = failed_to_run(attempt, error)
        attempt.on_interrupt(None)
        return outcome

    async def _recorded(self, attempt: Attempt) -> Outcome | None:
        """Wait until the attempt's start is recorded. Return its outcome if it must not start."""
        try:
            refusal = await asyncio.wrap_future(self._slots.starts.submit(attempt))
        except asyncio.CancelledError:
            attempt.request_stop(SHUTDOWN)  # without an earlier request, the loop is closing
            return None
        if refusal is None:
            self._slots.check_lease(attempt)
        return refusal

    def _end(self) -> None:
        loop = asyncio.get_running_loop()
        tasks = [task for task in list(self._tasks) if task.get_loop() is loop]
        for task in tasks:
            task.cancel()
        loop.call_later(0.1 if tasks else 0, self._ended)

    def _ended(self) -> None:
        with self._lock:
            self._closed.set()
            self._environment.blocked = False


def _call_soon(loop: asyncio.AbstractEventLoop, call: Callable[[], object]) -> None:
    with suppress(RuntimeError):  # the program has closed its loop, which the watchdog notices
        loop.call_soon_threadsafe(call)
