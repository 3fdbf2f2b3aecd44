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
from rota._utils.threads import is_thread
from rota.execution.steps.errors import is_cancellation
from rota.execution.steps.journal import Journal
from rota.execution.steps.leftovers import is_cancelled
from rota.execution.steps.run import Run, StepCall

_MAX_LINGER = 600.0
"""Seconds in which no call begins or ends, after which a run without a timeout gives up the steps that its task has left."""
_POLL_INTERVAL = 0.01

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
        """Wait for the steps that run on after the task function has ended, or cancel them."""
        await self._wait_while(call, lambda: self.linger(moved_at()) is not None)
        since = monotonic()

        def is_cleaning_up() -> bool:
            tasks = self._run.interrupted_tasks - {self._run.attempt.thread_or_task}
            is_unfinished = any(is_cancelled(task) and not task.done() for task in tasks)
            return is_unfinished and self._run.is_patient(max(since, moved_at()))

        # The task's own cancellation goes first. If it reached a step after Rota's, it would cut that step's clean-up short.
        await self._wait_while(call, is_cleaning_up)
        if self.is_interrupted or self.has_given_up:
            with self._run.lock:
                cancel_steps(self._running(), self._run.interrupted_tasks)
        if self.is_interrupted:
            await self._wait_while(call, lambda: is_cleaning_up() or any(map(self._keeps_attempt, self._running())))

    async def _wait_while(self, call: StepCall, condition: Callable[[], bool]) -> None:
        """The cancellation by which the worker interrupts the attempt does not end this wait."""
        while True:
            try:
                return await self._run.pause_while(call, lambda _wake: _POLL_INTERVAL if condition() else None)
            except BaseException as error:
                if not (is_cancellation(error) and self.is_interrupted and self._run.attempt.ended is None):
                    raise

    def _keeps_attempt(self, call: StepCall) -> bool:
        """Return whether an interrupted attempt waits for this call. A thread that has timed out is left behind."""
        attempt = self._run.attempt
        if call.in_thread and attempt.is_timed_out:
            return attempt.is_terminated  # only an isolated process that has not ended is killed
        return not call.waits

    def _is_left(self, call: StepCall) -> bool:
        """Return whether the task no longer waits for this call. It cannot cancel a thread, but only go on to a wait."""
        run = self._run
        if run.has_ended or (run.stopped is not None and run.deadline is not None):  # a pause must not become a timeout
            return True
        if call.in_thread:
            return any(each.waits and each.flow is run.attempt.thread_or_task for each in self._parked)
        return is_cancelled(call.flow)


def is_exempt(run: Run, call: StepCall) -> bool:
    """Return whether this step may begin after an interruption. Call this from the step's branch.

    The step must be part of a shielded step, or of the clean-up of a job that will not run again.
    """
    if run.suspension is not None or (run.stopped is not None and run.stopped.error is not None):
        return False
    if call.outer is not None and call.outer.is_spared:
        return True
    handles_cancellation = any(map(is_cancellation, causes(sys.exception())))
    origin = _origin.get()
    was_started_in_clean_up = origin is not call.flow and is_cancelled(origin)
    return run.attempt.stops_for_good and (handles_cancellation or was_started_in_clean_up)


def interrupt(main: object, calls: Iterable[StepCall], tasks: set[Any]) -> None:
    """Prepare for the cancellation of `main`, the asyncio task of the task function. Any thread may call this.

    If `main` is a thread, nothing else will cancel its async steps. The job's asyncio tasks are added to `tasks`.
    """
    if is_thread(main):
        cancel_steps(calls, tasks)
    else:
        steps = _async_steps(calls)
        _on_each_loop([main, *(call.flow for call in steps)], _note_branches, main, steps, tasks)


def cancel_steps(calls: Iterable[StepCall], tasks: set[Any]) -> None:
    """Cancel the async steps among these calls, unless they are shielded or clean up."""
    steps = _async_steps(calls)
    _on_each_loop([call.flow for call in steps], _cancel, steps, tasks)


def _async_steps(calls: Iterable[StepCall]) -> list[StepCall]:
    """A step inside a sync step is left out, because the sync step must finish."""
    return [call for call in calls if not (call.waits or any(each.blocking or each.in_thread for each in call.with_outer()))]


def _on_each_loop(flows: Iterable[Any], callback: Callable[..., None], *args: object) -> None:
    for loop in {flow.get_loop() for flow in flows if hasattr(flow, "get_loop")}:
        with suppress(RuntimeError):  # it is closed
            loop.call_soon_threadsafe(callback, loop, *args, context=Context())


def _note_branches(loop: object, main: object, steps: list[StepCall], tasks: set[Any]) -> None:
    """Note the job's asyncio tasks on this loop, and which steps are shielded. A cancelled shield leaves no trace."""
    branches = blocking.awaited_on(loop, [main, *(call.flow for call in steps)])
    for task in (each for each in branches if hasattr(each, "get_coro")):
        tasks.add(task)
        if (context := blocking.context_of(task)) is not None and _origin not in context:
            context.run(_origin.set, task)
    shielded = blocking.awaited_on(loop, filter(blocking.is_shielded, branches))
    for call in steps:
        if call.flow in shielded:
            call.is_spared = True


def _cancel(loop: object, steps: list[StepCall], tasks: set[Any]) -> None:
    _note_branches(loop, None, steps, tasks)
    flows: set[Any] = {call.flow for call in steps if not (call.is_over or call.is_spared)}
    for task in flows:
        if task.get_loop() is loop and not is_cancelled(task):
            task.cancel()
