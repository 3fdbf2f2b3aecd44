"""`RehearsedSteps`: replays a job's saved steps and ends the run after the last. It calls no step and writes nothing."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from datetime import datetime
from typing import Any, NoReturn, TypeVar

from rota._utils.clock import Duration, Micros
from rota._utils.loops import running_loop
from rota.execution.dependencies import suspended_if_unavailable
from rota.execution.steps.gathers import Gather, GatherFailed, Gathers
from rota.execution.steps.journal import Entry, Journal
from rota.execution.steps.run import Call, Run, StepAttempt
from rota.execution.steps.runner import Steps
from rota.execution.steps.unread import Unread
from rota.execution.steps.waits import SignalTimeout, Waits
from rota.model import Link, State, Waiting
from rota.model.control import Halt, Suspend
from rota.rules.dependencies import is_missing
from rota.rules.steps.names import split_name, wait_name
from rota.rules.steps.replay import TOP
from rota.stores.base import WorkflowStore
from rota.tasks.steps.children import Children, children_of
from rota.tasks.steps.methods import StepScope

T = TypeVar("T")

_POLL = 0.001


class RehearsedSteps(Steps):
    """Each branch is held at its first call that has no saved outcome. The run is suspended once all saved ones are checked."""

    def __init__(self, attempt: StepAttempt, saved: Mapping[str, str]) -> None:
        """`saved` has the job's entries by stored name, read at one moment, because a worker may be adding more."""
        self._saved = saved
        self.warnings: list[str] = []
        """Those that a real run would record."""
        self.is_complete = False
        """Whether the run has reached all the saved steps, or has reported those that it skipped."""
        self.retried: str | None = None
        """A step that a real run would call again before it reaches the remaining saved ones."""
        self.unread = Unread()
        self._checking: set[Call] = set()
        """The waits whose saved data is being compared with the call."""
        super().__init__(attempt)
        self._waits = _Waits(self._run, self._journal, self._replay)
        self._gathers = _Gathers(self._run, self._journal, self._replay, self._waits)
        self._journal.load()

    @property
    def has_saved_steps(self) -> bool:
        """Whether there is any saved step to replay. Without that, the task function would begin its real work."""
        return not self._replay.has_passed([TOP])

    @property
    def unfinished_outer(self) -> str | None:
        """A step with saved steps inside, which only a call of its function would reach."""
        state = self._journal.replay_state
        for scope, events in state.events.items():
            step = split_name(scope)[0]
            is_outermost = scope != TOP and state.inside.get(scope, TOP) == TOP
            if events and is_outermost and scope not in state.errors and self._journal.value(step) is None:
                return step
        return None

    def end(self) -> NoReturn:
        """End the run from the task's own code, without checking the steps that it has not reached."""
        self.is_complete |= self._run.halt is None and self._replay.has_passed([TOP])
        if (halt := self._run.halt) is not None:
            raise Halt(str(halt))
        self._run.stop()

    def emit(self, name: str, value: object) -> None:
        """Drop the item."""

    async def aemit(self, name: str, value: object) -> None: ...

    def receive(self, name: str, kind: object, *args: Any, **kwargs: Any) -> Any:
        self._note_type(name, kind)
        return super().receive(name, kind, *args, **kwargs)

    async def areceive(self, name: str, kind: object, *args: Any, **kwargs: Any) -> Any:
        self._note_type(name, kind)
        return await super().areceive(name, kind, *args, **kwargs)

    async def _receive_next(self, name: str, kind: object, *args: Any, **kwargs: Any) -> Any:
        self.unread.messages[name] = self._note_type(self._continuations.next_step(name), kind)
        return await super()._receive_next(name, kind, *args, **kwargs)

    def _note_type(self, step: str, kind: object) -> tuple[object, str]:
        asked = self.unread.signals[step] = kind, wait_name(step, self.errors.tries[step])
        return asked

    def _new_journal(self, run: Run) -> Journal:
        return _Journal(run, self._saved, self.warnings.append)

    def _check_end(self) -> None:
        """No outcome rests on this run."""

    async def _begin_new_step(self, call: Call, scope: StepScope, *, locked: bool) -> None:
        self._check_may_begin(call)
        await self._replay.before_new(call)
        if call.event is not None:
            self._replay.leave(call)
        if not self._replay.has_passed([TOP]):
            self.retried = call.step
        await self._hold(call, f"began the new step {call.step!r}")

    async def _look(self, call: Call, stored: str, look: Callable[[], Any]) -> Any:
        """Check a wait against what is saved. Return its outcome only if an earlier run has got that."""
        if stored in self._journal.saved:
            went_on = self._went_on_after(stored)
            try:
                value = await look()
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
        """A caught error after a wait shows that too, although it is no progress."""
        state = self._journal.replay_state
        if stored in state.unordered and (own := state.events[TOP].get(stored)) and own < max(state.events[TOP].values()):
            return True
        return self._journal.went_on_after(stored)

    async def _hold(self, call: Call, what: str) -> NoReturn:
        """Block a branch until the others have reached their saved steps."""
        self._checking.discard(call)
        await self._replay.before_end(call, what)
        if not (call.blocking and running_loop() is not None):
            await self._run.pause_while(call, lambda _wake: _POLL if self._checking and self._run.halt is None else None)
        self._suspend_if_complete()
        raise self._run.stopped or _end()

    @contextmanager
    def _using(self, name: str, *, blocking: bool, waits: bool = False) -> Iterator[Call]:
        """Withhold the last saved outcome from the task: the code after it may never have run."""
        with super()._using(name, blocking=blocking, waits=waits) as call:
            if waits:
                self._checking.add(call)
            try:
                try:
                    yield call
                finally:
                    self._checking.discard(call)
            except Exception:
                if call.has_arrived and self.errors.stored(call) is not None:
                    self._suspend_if_complete()
                raise
            self._suspend_if_complete()

    def _suspend_if_complete(self) -> None:
        with self._run.lock:
            if self._run.halt is None and not self._checking and self._replay.has_passed([TOP]):
                self.is_complete = True
        if self.is_complete:
            raise _end()


def _end() -> Suspend:
    return Suspend(0, "is only rehearsed")


class _Journal(Journal):
    def __init__(self, run: Run, saved: Mapping[str, str], warn: Callable[[str], None]) -> None:
        super().__init__(run, lambda: None)
        self._snapshot = saved
        self._warn = warn

    def warn(self, message: str) -> None:
        self._warn(message)

    def _read(self, store: WorkflowStore) -> dict[str, str]:
        return dict(self._snapshot)

    def _write(self, entry: Entry) -> None: ...


class _Waits(Waits):
    """Ignore the clock: only the saved steps show that a wait has finished."""

    def sleep(self, call: Call, until: Duration | datetime) -> None:
        with suppress(Suspend):
            super().sleep(call, until)

    def _take(self, message: str, stored: str) -> None: ...

    def _record(self, call: Call, name: str | None, *because: Link) -> NoReturn:
        raise _end()

    def listen_until(self, deadline: Micros, reason: str) -> NoReturn:
        raise _end()


class _Gathers(Gathers):
    """Enqueues and cancels nothing."""

    def gather(self, call: Call, gather: Gather) -> list[Any]:
        """Also check now what a real run checks only when all the jobs have finished."""
        gather.calls = list(gather.calls)
        try:
            return super().gather(call, gather)
        except Suspend as suspend:
            if suspend.__cause__ is None:
                with suspended_if_unavailable():
                    children, links = children_of(gather.task, self._run.client), list(self._links(call.step))
                    for at in self._match(call.step, children, gather.calls, links):
                        if links[at].outcome is State.SUCCEEDED:
                            children.result(links[at])
            raise

    def _wait(self, call: Call, counts: Waiting, deadline: Micros | None, fail_fast: bool) -> NoReturn:
        raise _end()

    def _replace_missing(self, name: str, children: Children, calls: list[tuple[Link, Sequence[Any]]]) -> int:
        return sum(is_missing(link) for link, _ in calls)
