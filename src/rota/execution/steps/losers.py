"""The waits that lose a race of asyncio tasks: those that the task cancels, and those that it leaves running.

A wait is "forsaken" if it has lost a race and was left running, and nothing awaits the message that it would take.
"""

from __future__ import annotations

from collections import Counter
from functools import partial

from rota._introspection import blocking
from rota.execution.steps.journal import Journal
from rota.execution.steps.run import Run, StepCall
from rota.model.control import Suspend
from rota.rules.steps.names import SIGNAL, cancel_mark, tag_of
from rota.tasks.steps.methods import StepMethods

_POLL = 0.001


class Losers:
    """Tracks the waits in progress, and which of them the task has cancelled or no longer awaits. Thread-safe."""

    def __init__(self, run: Run, journal: Journal) -> None:
        self._run = run
        self._journal = journal
        self._waits: dict[str, StepCall] = {}
        """The waits in progress, by step."""
        self._cancellations: Counter[str] = Counter()
        self._is_cancelled: dict[str, bool] = {}
        """By stored name, whether the task cancelled the last call of a wait while the run went on."""
        self._watched: set[StepCall] = set()
        """The waits that can become forsaken: those for a message whose asyncio task runs nothing but `areceive_next`.

        Only code that awaits such an asyncio task can get the message.
        """
        self._overtaken: set[StepCall] = set()
        """The watched waits that were being awaited when another call ended, and so may have lost a race."""

    async def make_way(self, step: str, *, blocking: bool) -> None:
        """Return when no earlier wait of this step is in progress, or fail the job.

        Only an async call can wait for the earlier wait, and only if that wait's asyncio task is being cancelled. A cancelled
        wait ends in the next turn of its loop.
        """
        if (earlier := self._waits.get(step)) is None:
            return
        if blocking or earlier.in_thread or not earlier.flow.cancelling():  # type: ignore[attr-defined]
            self._run.abandon(
                f"{self._run.job.task} uses the step name {step!r} twice, while its first wait is still pending: give "
                "each wait its own name, cancel the loser of a race, or use wait_any"
            )
        await self._run.pause_while(StepCall(step, None, blocking), lambda _wake: None if earlier.is_over else _POLL)

    def enter(self, call: StepCall) -> None:
        with self._run.lock:
            self._waits[call.step] = call
            call.cancellations = self._cancellations[call.stored]
            self._is_cancelled[call.stored] = False
            if not call.in_thread and blocking.runs_only(call.flow, StepMethods.areceive_next):
                self._watched.add(call)
                call.is_forsaken = partial(self._is_forsaken, call)

    def leave(self, call: StepCall, *, cancelled: bool) -> None:
        """Note that a call has ended, which may make other waits losers. Call this at the end of every step and wait."""
        with self._run.lock:
            if call.waits and self._waits.get(call.step) is call:
                del self._waits[call.step]
                if cancelled:
                    self._cancellations[call.stored] += 1
                self._is_cancelled[call.stored] = cancelled and self._run.halt is None and not self._run.has_ended
                if call in self._watched:
                    self._watched.remove(call)
                    self._overtaken.discard(call)
                    call.is_forsaken = lambda: False
            # The call that has ended may have won a race against each watched wait that is being awaited now.
            if self._watched:
                self._overtaken.update(each for each in self._watched - self._overtaken if blocking.is_awaited(each.flow))

    def mark_cancelled(self) -> None:
        """Queue a mark for each wait that the task has cancelled or called again.

        Replays do not read these marks. They let a store leave a suspended job's cancelled waits out of a listing. A sleep is
        marked at any end of the run, because nothing else shows that it did not last until its time.
        """
        with self._run.lock:
            saved = self._journal.saved
            for wait, is_cancelled in self._is_cancelled.items():
                if tag_of(wait) == SIGNAL and not isinstance(self._run.halt, Suspend):
                    continue
                mark_count = 0
                while cancel_mark(wait, mark_count) in saved:
                    mark_count += 1
                is_marked_cancelled = mark_count % 2 == 1  # the marks alternate between "cancelled" and "called again"
                if wait in saved and is_marked_cancelled != is_cancelled:
                    self._journal.add(cancel_mark(wait, mark_count), "{}", is_due=True)

    def warn_if_forsaken(self, call: StepCall) -> None:
        """Warn if a wait has taken a message that nothing awaits. Call this when a wait returns a new outcome."""
        if call.is_forsaken():
            self._journal.warn(
                f"the wait {call.step!r} lost a race, was not cancelled, and took a message that nothing awaits: cancel the "
                "loser, or use wait_any"
            )

    def _is_forsaken(self, call: StepCall) -> bool:
        """Return whether the wait has lost a race, and nothing awaits it any more although the task still runs."""
        return call in self._overtaken and not (self._run.has_ended or blocking.is_awaited(call.flow))
