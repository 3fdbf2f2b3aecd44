"""`Rehearsal`: ends a rehearsal once it has reached the last saved step.

A rehearsal is a run that only replays a job's saved steps. It calls no step's function and writes nothing. `rota jobs
rehearse` makes one for each unfinished job, to find the jobs that new code would fail before that code is deployed.

Suppose that a job has saved the steps `charge` and `pack`, and its task goes on with `ship`. The rehearsal returns the saved
value of `charge`. It checks the call of `pack`, but raises `Suspend` instead of returning, so the code after `pack` never runs.
If the new code calls another step before `pack`, the rehearsal ends there, and the replay reports `pack` as skipped.

`runner.Steps` replays as usual, and calls this class wherever a real run would go on to new work:

- `withholding` surrounds every step and wait, and ends the run after the last saved one.
- `hold_new_step` replaces the call of a step's function.
- `check_wait` replaces the polling of a wait, such as a sleep, a signal or a gather.

Afterwards `execution/rehearsal.py` makes a verdict from the way the run ended, and from `is_complete`, `retried` and
`refusal`.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import NoReturn, TypeVar

from rota._utils.loops import running_loop
from rota.execution.steps.errors import Errors
from rota.execution.steps.gathers import GatherFailed
from rota.execution.steps.journal import Journal
from rota.execution.steps.replay import Replay
from rota.execution.steps.rollbacks import rollback_refusal
from rota.execution.steps.run import Run, StepCall, end_of_rehearsal
from rota.execution.steps.unread import Unread
from rota.execution.steps.waits import SignalTimeout
from rota.model.control import Halt, Suspend
from rota.rules.steps.names import step_of, wait_name
from rota.rules.steps.replay import TOP

T = TypeVar("T")

_POLL = 0.001
"""The seconds between a held branch's checks of whether the other branches have finished with their waits."""


class Rehearsal:
    """Holds each branch at its first call that has no saved outcome, and suspends the run once all saved steps are checked.

    A branch is one of the task's concurrent coroutines or threads. `TOP` is the scope of the steps that are in no other step.
    """

    def __init__(self, run: Run, journal: Journal, replay: Replay, errors: Errors) -> None:
        self._run = run
        self._journal = journal
        self._replay = replay
        self._errors = errors
        self.is_complete = False
        """Whether the run has reached all the saved steps, or has reported those that it skipped."""
        self.retried: str | None = None
        """A step that a real run would call again before it reaches the remaining saved ones."""
        self.refusal: str | None = None
        """Why the job would fail at its next step. Only a real run can tell whether one follows."""
        self.unread = Unread()
        """The types that the task has asked of its signals and messages."""
        self._checking: set[StepCall] = set()
        """The waits whose saved data is being compared with the call."""
        self._journal.load()

    @property
    def has_saved_steps(self) -> bool:
        """Whether there is any saved step to replay. Without a saved step, the task function would begin its real work."""
        return not self._replay.has_passed([TOP])

    @property
    def unfinished_outer(self) -> str | None:
        """An unfinished step that has saved steps inside, if any. Only calling its function would reach those inner steps."""
        state = self._journal.replay_state
        for scope, events in state.events.items():
            step = step_of(scope)
            is_outermost = scope != TOP and state.inside.get(scope, TOP) == TOP
            # A step is unfinished if it has neither a saved error nor a saved value.
            if events and is_outermost and scope not in state.errors and self._journal.value(step) is None:
                return step
        return None

    def end(self) -> NoReturn:
        """End the run from the task's own code, without checking the steps that it has not reached.

        This is for a task that tries to write outside a step, or to finish its job in a transaction.
        """
        self.is_complete |= self._run.halt is None and self._replay.has_passed([TOP])
        if (halt := self._run.halt) is not None:
            raise Halt(str(halt))
        self._run.stop()

    def note_type(self, step: str, message: str | None, kind: object) -> None:
        """Note the type for which the task waits, so that unread signals and messages can be checked against that type."""
        type_and_wait = kind, wait_name(step, self._errors.counts[step])
        self.unread.signals[step] = type_and_wait
        if message is not None:
            self.unread.messages[message] = type_and_wait

    async def hold_new_step(self, call: StepCall) -> NoReturn:
        """Block a step that has no saved outcome, without calling its function, and then end the rehearsal."""
        if call.event is not None:
            self._replay.leave(call)
        if not self._replay.has_passed([TOP]):
            self.retried = call.step
        await self._hold(call, f"began the new step {call.step!r}")

    async def check_wait(self, call: StepCall, stored_name: str, poll: Callable[[], Awaitable[T]]) -> T:
        """Check a wait against what is saved, by calling `poll` once. `poll` raises `Suspend` if the wait is not over.

        If an earlier run went on after the wait, return or raise the wait's outcome. Otherwise end the run.
        """
        if stored_name in self._journal.saved:
            went_on = self._went_on_after(stored_name)
            try:
                value = await poll()
                if went_on:
                    return value
            except (GatherFailed, SignalTimeout):
                if went_on:
                    raise
            except Suspend as suspend:
                if suspend.__cause__ is not None:  # the store is unavailable
                    raise
        self._replay.leave(call)
        return await self._hold(call, f"came to the wait {call.step!r}, at which the rehearsal ends")

    def _went_on_after(self, stored: str) -> bool:
        """Like `Journal.went_on_after`, but a caught error after the wait counts too, although it is not progress."""
        state = self._journal.replay_state
        if stored in state.unordered:
            # Any later event shows that the task went on, and caught errors are among the events.
            position = state.events[TOP].get(stored)
            if position and position < max(state.events[TOP].values()):
                return True
        return self._journal.went_on_after(stored)

    async def _hold(self, call: StepCall, what: str) -> NoReturn:
        """Block a branch until the other branches have reached their saved steps, and then raise to end the rehearsal.

        `what` says how the branch got here, for the report of skipped steps.
        """
        self._checking.discard(call)
        await self._replay.before_end(call, what)
        # A call that blocks the event loop cannot wait, because the other branches could not go on.
        if not (call.blocking and running_loop() is not None):
            await self._run.pause_while(call, lambda _wake: _POLL if self._checking and self._run.halt is None else None)
        self._suspend_if_complete()
        raise self._run.stopped or end_of_rehearsal()

    @contextmanager
    def withholding(self, reserved: AbstractContextManager[StepCall], *, waits: bool) -> Iterator[StepCall]:
        """Surround a call. If its outcome is the last saved one, end the rehearsal instead of giving the task that outcome.

        The task's code after the last saved outcome may never have run, so a rehearsal must not run it. `reserved` is the
        context in which a real run makes the call, and `waits` is true if the call is a wait.
        """
        with reserved as call:
            if waits:
                self._checking.add(call)
            try:
                try:
                    yield call
                finally:
                    self._checking.discard(call)
                    self.refusal = self.refusal or self._next_refusal(call)
            except Exception:
                has_saved_error = call.has_arrived and self._errors.stored(call) is not None
                if has_saved_error:
                    self._suspend_if_complete()
                raise
            self._suspend_if_complete()

    def _next_refusal(self, call: StepCall) -> str | None:
        """A per-job resource or a context of `wrap_jobs` stays open until the run ends, so it affects every later step."""
        if not call.waits:
            return rollback_refusal(self._run, call.step)
        for resource in self._run.innermost_scope().open_resources():
            if resource.rolls_back:
                return (
                    f"the per-job resource {resource.name} is open at the wait {call.step!r}: get the resource only inside "
                    "steps or after the last wait. If closing it undoes nothing, declare it with rolls_back=False"
                )
        return None

    def _suspend_if_complete(self) -> None:
        with self._run.lock:
            if self._run.halt is None and not self._checking and self._replay.has_passed([TOP]):
                self.is_complete = True
        if self.is_complete:
            raise end_of_rehearsal()
