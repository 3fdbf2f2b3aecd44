"""`RehearsedAttempt`: runs a task function over a job's saved steps, and turns the way it ends into a verdict."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, NoReturn, cast

from rota._utils.write_guard import refusal
from rota.errors import StoreError
from rota.execution.attempt import TIMED_OUT, Attempt
from rota.execution.attempt_error import free_error, raised_by
from rota.execution.coroutines import perform_on_loop
from rota.execution.perform import perform
from rota.execution.steps.rehearsal import Rehearsal
from rota.execution.steps.run import Rehearsed
from rota.execution.steps.runner import Steps
from rota.execution.steps.unread import Unread
from rota.model import Again, Claimed, Failed, Outcome
from rota.model.control import Abandon, Retry, Suspend
from rota.model.rehearsal import Finding, Verdict
from rota.tasks.hooks.registry import Hook, Hooks
from rota.tasks.task import Task

_WORKER = "00000000-0000-0000-0000-000000000001"
"""No worker has this id, so every fence rejects it."""


class RehearsedAttempt(Attempt):
    """An attempt that no worker has claimed. Of the hooks, it calls only those without which a task never runs."""

    def __init__(self, job: Claimed, task: Task[..., Any, Any], saved: Mapping[str, str]) -> None:
        hooks = task.hooks.before_hooks(task.name)
        super().__init__(job, _with_hooks(task, filter(_is_required, hooks)), _WORKER)
        self._omitted = next((hook for hook in hooks if not _is_required(hook) and hook.location[0] != "rota.tracing"), None)
        self._refused: str | None = None
        self._warnings: list[str] = []
        self.step_run = self._steps = Steps(self, Rehearsed(saved, self._warnings))
        self._rehearsed = cast(Rehearsal, self._steps.rehearsal)

    @property
    def has_begun(self) -> bool:
        """Whether the job has saved a step, a wait or an error."""
        return self._rehearsed.has_saved_steps or self._rehearsed.unfinished_outer is not None

    @property
    def unread(self) -> Unread:
        return self._rehearsed.unread

    def obstacle(self) -> Finding | None:
        """Return why the task function must not be called."""
        if self.task.at_most_once:
            return Finding(Verdict.UNJUDGED, "its task runs at most once, so a rehearsal does not start it")
        return None if self._rehearsed.has_saved_steps else self._inside_step()

    def replay(self, *, serve_thread: bool = False) -> Finding:
        """Call the task function in this thread, inside `Runtime.inline`. The current context must be the job's own."""
        refusal.set(self.refuse)
        self.start_clock(timed=False)
        if self.task.is_coroutine:
            return self._judge(perform_on_loop(self, timed=False, serve_thread=serve_thread))
        outcome = perform(self)
        raised = raised_by(self)
        if raised is not None and isinstance(raised.error, KeyboardInterrupt):
            raise KeyboardInterrupt
        return self._judge(outcome)

    def abort(self) -> None:
        """From another thread, cancel a coroutine, and ask any other task to stop."""
        self.request_stop(TIMED_OUT)
        if (get_loop := getattr(self.thread_or_task, "get_loop", None)) is not None:
            get_loop().call_soon_threadsafe(self.interrupt, TIMED_OUT)

    def forbids_commit(self) -> BaseException | None:
        return Suspend(0, "is only rehearsed", rolls_back=True)

    def transaction_store(self) -> tuple[None, None]:
        return None, None

    def note_refusal(self, action: str) -> None:
        self._refused = self._refused or f"the task {action} outside a step, which the rehearsal refused"

    def refuse(self, action: str) -> NoReturn:
        self.note_refusal(action)
        self._rehearsed.end()

    def finish_within(self, connection: object, result: object) -> None:
        self._steps.check_nothing_skipped()
        self._rehearsed.end()

    async def afinish_within(self, connection: object, result: object) -> None:
        self.finish_within(connection, result)

    def _judge(self, outcome: Outcome) -> Finding:
        steps = self._rehearsed
        raised_in_task = raised_by(self)
        error = None if raised_in_task is None else raised_in_task.error
        free_error(self)
        failure = outcome.failure if isinstance(outcome, Failed | Again) else None
        if steps.retried is not None and (failure or self._warnings):
            return Finding(Verdict.UNJUDGED, f"its saved steps depend on the step {steps.retried!r}, which is to be retried")
        if failure is not None and isinstance(error, Abandon):
            return Finding(Verdict.FAILS, failure.reason)
        if self._refused is not None and not steps.is_complete:
            return Finding(Verdict.UNJUDGED, self._refused)
        if failure is not None:
            raised = f"the task raised {failure.type}: {failure.message}"
            if isinstance(error, StoreError | Retry):
                return Finding(Verdict.UNJUDGED, raised)
            if self._omitted is not None and self._steps.halt is None:
                return Finding(Verdict.UNJUDGED, f"without {self._omitted}, which a rehearsal does not call, {raised}")
            return Finding(Verdict.FAILS, raised)
        if not (steps.is_complete or (self._warnings and error is None and self._steps.halt is None)):
            return Finding(
                Verdict.UNJUDGED, f"the run ended before its last saved step: {error or self._steps.halt or 'it returned'}"
            )
        if (inside := self._inside_step()) is not None:
            return inside
        if steps.refusal is not None:
            return Finding(Verdict.UNJUDGED, f"it would fail if it begins another step, because {steps.refusal}")
        warning = next(iter(self._warnings), self._refused)
        return Finding(Verdict.OK) if warning is None else Finding(Verdict.WARNS, warning)

    def _inside_step(self) -> Finding | None:
        if (step := self._rehearsed.unfinished_outer) is None:
            return None
        return Finding(Verdict.UNJUDGED, f"it has saved steps inside the step {step!r}, which a rehearsal does not call")


def _with_hooks(task: Task[..., Any, Any], hooks: Iterable[Hook]) -> Task[..., Any, Any]:
    """Return a copy of the task that has only these hooks. `copy` would return the task itself."""
    own = object.__new__(type(task))
    vars(own).update(vars(task), hooks=Hooks())
    for hook in hooks:
        own.hooks.append(hook)
    return own


def _is_required(hook: Hook) -> bool:
    """These are the contexts of `wrap_jobs`, and the handling of Django's connections."""
    return hook.context is not None or hook.location[0].startswith("rota.django.")
