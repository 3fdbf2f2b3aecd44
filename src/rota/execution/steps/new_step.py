"""`NewStep`: saves the value that a step's function has just returned."""

from __future__ import annotations

from rota.codec import Signature
from rota.codec.steps.arguments import with_digest
from rota.execution.steps.journal import Journal
from rota.execution.steps.replay import Replay
from rota.execution.steps.run import Run, StepCall
from rota.execution.steps.values import decode_value, encode_value
from rota.execution.steps.waits import MIN_SLEEP
from rota.model import Link
from rota.model.control import Suspend
from rota.model.workflows import Joined, StepEntry
from rota.rules.steps.names import ERROR, tag_of
from rota.stores.base.steps import has_links


class NewStep:
    """A step whose function has returned. Implements `rota.tasks.steps.methods.NewStep`.

    Most steps are saved at once, by `save`. A step whose function wrote in a transaction or in an `app.together()` block is
    saved with those writes instead. `rota.app.steps` does that for the task's blocks and transactions, and `StepTransaction`
    for a transaction that the step's function has opened.
    """

    def __init__(self, run: Run, journal: Journal, replay: Replay, call: StepCall, codec: Signature, value: object) -> None:
        self._run = run
        self._journal = journal
        self._replay = replay
        self._call = call
        self._name, text = encode_value(run, call.step, codec, value)
        self._text = with_digest(text, call.arguments.digest if call.arguments else None)
        self._is_postponed = False
        self.value = decode_value(run, codec, self._name, text)
        """The value as a replay will get it."""

    def save(self) -> None:
        self._replay.add(self._call, self._name, self._text)
        self._journal.flush()

    async def asave(self) -> None:
        self._replay.add(self._call, self._name, self._text)
        await self._run.io(None, self._journal.flush)

    @property
    def claim(self) -> tuple[str, str, int]:
        return self._run.claim

    @property
    def entry(self) -> StepEntry:
        return self._name, self._text, self._call.timing

    @property
    def links(self) -> list[StepEntry]:
        """The journal entries to write in the task's transaction."""
        if not self._call.is_locked:
            return [self.entry]
        # The transaction locks the store, so the journal cannot write the errors that the task has caught.
        errors = [(name, text, timing) for name, text, timing in self._journal.unwritten() if tag_of(name) == ERROR]
        return [*errors, self.entry]

    def postpone(self) -> None:
        """Note that the step is saved only later, with the task's block or transaction.

        Earlier steps may be waiting for this step's transaction, so it no longer keeps its place in their order.
        """
        self._journal.postpone(self._call.step)
        if not self._is_postponed:
            self._is_postponed = True
            self._replay.ended(self._call)
            self._replay.leave(self._call)

    def check_earlier_steps(self) -> None:
        """End the run if the store has lost earlier steps. Call this before writing the step in the task's transaction."""
        self._run.check_read_set(joining=True)

    def note_written(self, result: Joined) -> None:
        """Note that the step was written in the task's transaction, or raise if that transaction must roll back."""
        step = self._call.step
        if result is Joined.LOST:  # the job is no longer this worker's
            self._run.lose()
        if result is Joined.EXISTS:
            if step in self._journal.joined:  # this run has written it
                self._run.fail_for_repeat(step)
            raise Suspend(MIN_SLEEP, f"an earlier attempt has just committed the step {step!r}", rolls_back=True)
        self._journal.joined.add(step)
        self._run.read_set.add_joined(self._name)
        self.postpone()

    def find_committed(self, known: list[Link]) -> bool:
        """Ask the store whether the transaction of the step's function has saved the step. It blocks.

        `known` has the links that the transaction checked. A saved step replaces those links in the read set.
        """
        run = self._run
        found = False
        link = run.read_set.step(self._name)

        def read() -> bool:
            nonlocal found
            found = has_links(run.client.workflow_store().links, [link])
            return True  # to `persist`, false means a refused write

        run.persist(read)  # retries while the store is unavailable
        if found:
            run.read_set.advance(known, link)
            self._journal.note_committed(self._name, self._text)
        return found
