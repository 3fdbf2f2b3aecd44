"""Keeps the rule that an attempt ends when its steps have ended.

- A job suspends only while no step runs that the task still waits for.
- An interruption, which is a timeout, a cancellation or a forced shutdown, cancels the async steps. Sync steps finish.
- A pause or a graceful shutdown begins no step, and cuts none off. The call that it refuses waits, in `Pauses.check` or
  `Branches.hold`.
"""

from __future__ import annotations

import math
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from contextvars import Context, ContextVar
from typing import Any

from rota._introspection import blocking
from rota._utils.clock import monotonic
from rota._utils.exceptions import causes
from rota.execution.steps.errors import is_cancellation
from rota.execution.steps.journal import Journal
from rota.execution.steps.leftovers import is_cancelled
from rota.execution.steps.run import Run, StepCall

_MAX_LINGER = 600.0
"""Seconds in which no call begins or ends, after which a run without a timeout gives up the steps that its task has left."""
_POLL_INTERVAL = 0.01
_TURNS = 10
"""Turns of the event loop in which the task's own cancellation may reach a step. A second one would end its clean-up."""

_origin: ContextVar[object] = ContextVar("rota_interrupted_task", default=None)
"""The asyncio task that had this context when the job was interrupted. The tasks that it starts afterwards inherit that."""


class Stops:
    """Decides how long a run waits for its `running` calls. `parked` is the live collection of its parked calls."""

    def __init__(
        self, run: Run, journal: Journal, running: Callable[[], Iterator[StepCall]], parked: Iterable[StepCall]
    ) -> None:
        self._run = run
        self._journal = journal
        self._running = running
        self._parked = parked
        self._awaited_at = 0.0
        """When the task was last seen to wait for a running step."""
        self._has_cancelled = False
        self.has_given_up = False

    @property
    def is_interrupted(self) -> bool:
        return self._run.attempt.interrupted or self._run.attempt.is_terminated

    def linger(self, moved_at: float) -> float | None:
        """Return how many more seconds the run waits for its running steps, or `None` if it need not wait.

        `moved_at` is when a call last began or ended. The wait for steps that the task has left ends shortly before the
        timeout, because the job does not depend on them.
        """
        first = next(self._running(), None)
        if first is None or self.has_given_up or self.is_interrupted or self._run.attempt.ended is not None:
            return None
        if not all(map(self._is_left, self._running())):
            self._awaited_at = monotonic()
            return math.inf
        since = max(moved_at, self._awaited_at)
        deadline = self._run.latest_end(since) or since + _MAX_LINGER
        if (left := deadline - monotonic()) > 0:
            return left
        self.has_given_up = True
        self._journal.warn(
            f"the run ended without waiting for the step {first.step!r}, which will run again: split it into shorter steps, "
            "or give the task a longer timeout"
        )
        return None

    async def wait_for_steps(self, call: StepCall, moved_at: Callable[[], float]) -> None:
        """Wait for the steps that run on after the task function has ended. An interruption does not end this wait."""
        attempt = self._run.attempt
        while True:
            try:
                return await self._run.pause_while(call, lambda _wake: _POLL_INTERVAL if self._must_wait(moved_at()) else None)
            except BaseException as error:
                if not (is_cancellation(error) and self.is_interrupted and attempt.ended is None):
                    raise

    def _must_wait(self, moved_at: float) -> bool:
        if self.linger(moved_at) is not None:
            return True
        if (self.is_interrupted or self.has_given_up) and not self._has_cancelled:
            self._has_cancelled = True
            cancel_steps(self._running())
        if not self.is_interrupted:
            return False
        # As with a plain step, a thread that has timed out is left behind. An isolated process waits, so that it is killed.
        leaves_threads = self._run.attempt.is_timed_out and not self._run.attempt.is_terminated
        return any(not (call.waits or (call.in_thread and leaves_threads)) for call in self._running())

    def _is_left(self, call: StepCall) -> bool:
        """Return whether the task has ended, has cancelled this call or, as it cannot cancel a thread, has begun a wait."""
        if self._run.has_ended:
            return True
        if call.in_thread:
            return any(each.waits and each.flow is self._run.attempt.thread_or_task for each in self._parked)
        return is_cancelled(call.flow)


def is_clean_up(run: Run, call: StepCall) -> bool:
    """Return whether this step reacts to the interruption of a job that will not run again. Call this from the step's branch.

    Its branch handles the cancellation, or was started since by an asyncio task that is being cancelled.
    """
    has_other_end = run.suspension is not None or (run.stopped is not None and run.stopped.error is not None)
    if has_other_end or not run.attempt.stops_for_good:
        return False
    origin = _origin.get()
    return any(map(is_cancellation, causes(sys.exception()))) or (origin is not call.flow and is_cancelled(origin))


def cancel_steps(calls: Iterable[StepCall], main: Any = None, cancel_main: Callable[[], object] | None = None) -> None:
    """Cancel the async steps among these calls, unless the task shields them. Any thread may call this.

    `main` is the asyncio task or thread of a task function that still runs, and `cancel_main` schedules its cancellation.
    """
    steps = [call for call in calls if not (call.waits or call.in_thread)]
    loops = {flow.get_loop() for flow in (main, *(call.flow for call in steps)) if hasattr(flow, "get_loop")}

    def on_each_loop(callback: Callable[..., None]) -> None:
        for loop in loops:
            with suppress(RuntimeError):  # it is closed
                loop.call_soon_threadsafe(callback, loop, main, steps, context=Context())

    on_each_loop(_note_branches)  # first, because a cancelled shield leaves no trace
    if cancel_main is not None:
        cancel_main()
    on_each_loop(_cancel_later)


def _note_branches(loop: Any, main: object, steps: list[StepCall]) -> None:
    """Note which branches on this loop exist, and which steps are shielded."""
    branches = blocking.awaited_on(loop, [main, *(call.flow for call in steps)])
    for task in (each for each in branches if hasattr(each, "get_coro")):
        if (context := blocking.context_of(task)) is not None and _origin not in context:
            context.run(_origin.set, task)
    shielded = blocking.awaited_on(loop, filter(blocking.is_shielded, branches))
    for call in steps:
        if call.flow in shielded:
            call.is_spared = True


def _cancel_later(loop: Any, main: object, steps: list[StepCall], turns: int = _TURNS) -> None:
    if turns:
        loop.call_soon(_cancel_later, loop, main, steps, turns - 1)
        return
    awaited = blocking.awaited_on(loop, [main])  # the task has had its cancellation, and has chosen to wait for these
    tasks: set[Any] = {call.flow for call in steps if not (call.is_over or call.is_spared)}
    for task in tasks - awaited:
        if task.get_loop() is loop and not is_cancelled(task):
            task.cancel()
