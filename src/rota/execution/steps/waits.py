"""Checks whether a sleep has ended or a signal has arrived. Each method blocks, and raises `Suspend` if the job must wait."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from datetime import datetime
from typing import Any, cast

import msgspec

from rota._utils.clock import SECOND, Duration, Micros, to_duration, to_timestamp
from rota.codec.signal_types import describe_type
from rota.codec.typed import value_decoder
from rota.errors import ArgumentsError, NotSupported, WaitTimeout
from rota.execution.inputs import suspended_if_unavailable
from rota.execution.steps.journal import Journal
from rota.execution.steps.replay import Replay
from rota.execution.steps.run import Call, Run
from rota.model import NEVER, Link, State
from rota.model.control import Abandon, Suspend
from rota.model.step_advice import mismatch, retry_from
from rota.rules.messages import MESSAGE, inbox_name
from rota.rules.replay import ended
from rota.rules.steps import EXPECTS, REJECTED, split_name, stored_name, wait_mark, wait_name
from rota.rules.times import time_or_duration
from rota.stores.base import ExtendedStore, WorkflowStore
from rota.stores.base.extended import Locked
from rota.stores.base.gates import SIGNALS
from rota.stores.fallback import extended
from rota.tasks.saved_steps import read_signal
from rota.tasks.steps import Timeout

MIN_SLEEP: Micros = SECOND // 100
MAX_SPINS = 1_000
"""The most waits for one signal, in a row, that may time out at once. Nothing else would end such a loop."""


class SignalTimeout(WaitTimeout, Abandon):
    """The signal of a `receive` did not come in time. Uncaught, this fails the job at once."""

    __module__ = "rota.execution.steps"  # stored failures have this path


class Waits:
    """The sleeps and signals of a run."""

    def __init__(self, run: Run, journal: Journal, replay: Replay) -> None:
        self._run = run
        self._journal = journal
        self._replay = replay
        self._spins: Counter[str] = Counter()

    def sleep(self, call: Call, until: Duration | datetime) -> None:
        now, until = self._run.now(), time_or_duration(until, "until")
        wake = to_timestamp(until, "until") if isinstance(until, datetime) else now + to_duration(until, "until")
        if call.step in self._journal.saved:
            wake = self._journal.fields(call.step, "until", "sleep")["until"]
        else:
            self._save(call, call.step, {"until": wake})
        if wake > now and not self._run.client.app.eager:
            raise Suspend(max(wake - now, MIN_SLEEP), f"sleeps in the step {call.step!r}")
        call.over_at = wake

    def receive(self, call: Call, kind: object, timeout: Timeout, message: str | None = None) -> Any:
        """Return the value of the signal, or of the next message with the name `message`, or raise `SignalTimeout`."""
        run, name, stored = self._run, call.step, wait_name(call.step, call.tries)
        noun = "signal" if message is None else "message"
        what = f"the {noun} {name!r}"
        decode, deadline, store = self._decoder(what, kind), self.deadline(timeout), run.signal_store()
        if run.client.app.eager and deadline == NEVER and not (message is not None and self._has_message(store, message)):
            raise NotSupported(f"eager mode cannot wait for {what}: pass a timeout, or use rota.testing.fresh_store(app)")
        if call.tries and stored not in self._journal.saved:
            self._check_may_wait_again(call, deadline)
        with suspended_if_unavailable():
            signal = read_signal(store, run.job.id, stored)
            inbox = message if signal is None and message is not None and self._has_message(store, message) else None
            if signal is None and inbox is None:
                self._expect(name, kind)
            deadline = self.begin(call, stored, deadline, is_message=message is not None)
            if inbox is not None:
                self._take(inbox, stored)
                signal = read_signal(store, run.job.id, stored)
            if signal is None:
                self.listen_until(deadline, f"waits for {what}")
                self._time_out(name, stored)
                signal = read_signal(store, run.job.id, stored)
        if signal is None:  # a fresh retry has dropped it
            run.lose()
        self._journal.note_read(stored, [signal])
        if signal.result is None:
            call.over_at = deadline
            raise SignalTimeout(f"{what} did not come in time")
        try:
            return decode(signal.result)
        except ArgumentsError as error:
            if self._journal.went_on_after(stored):  # it was valid, and the job may have acted on it
                run.abandon(mismatch(str(error), f"{retry_from(name)}, and send the signal again"))
            self._journal.add(wait_mark(stored, REJECTED), "null")
            self._journal.flush()
            run.abandon(f"{error}; retry the job, which drops this {noun}, and send it again")

    def deadline(self, timeout: Timeout) -> Micros:
        if isinstance(timeout := time_or_duration(timeout, "timeout"), datetime):
            return min(to_timestamp(timeout, "timeout"), NEVER)
        return NEVER if timeout is None else self._run.now() + to_duration(timeout, "timeout")

    def begin(self, call: Call, name: str, deadline: Micros, *, is_message: bool = False) -> Micros:
        """Save the deadline of a wait under this stored name, or return the one that an earlier run saved."""
        if name in self._journal.saved:
            return self._journal.fields(name, "until", "wait")["until"]
        with suspended_if_unavailable():
            self._run.signal_store().require(SIGNALS)
        self._save(call, name, {"until": deadline, MESSAGE: 1} if is_message else {"until": deadline})
        return deadline

    def listen_until(self, deadline: Micros, reason: str) -> None:
        """Suspend the job unless the deadline has passed."""
        if deadline == NEVER:
            raise Suspend(0, reason, parked=True, listens=True)
        if (left := deadline - self._run.now()) > 0 and not self._run.client.app.eager:
            raise Suspend(max(left, MIN_SLEEP), reason, listens=True)

    def _check_may_wait_again(self, call: Call, deadline: Micros) -> None:
        run, journal, name, previous = self._run, self._journal, call.step, wait_name(call.step, call.tries - 1)
        if previous not in journal.saved:
            advice = f"give each step its own name, or {retry_from(name)}"
            run.abandon(mismatch(f"the saved error of {name!r} belongs to no wait", advice))
        outer = split_name(journal.replay_state.inside.get(ended(name, call.tries - 1), ""))[0]
        if outer and journal.value(outer):  # a replay skips that wait, and would take this one for it
            run.abandon(
                f"the wait for the signal {name!r} timed out inside the step {outer!r}, which has returned: to wait again, "
                "call receive outside steps"
            )
        spins = run.client.app.eager or (deadline <= run.now() and journal.last_progress() == previous)
        self._spins[name] = self._spins[name] + 1 if spins else 0
        if self._spins[name] >= MAX_SPINS:
            advice = "use rota.testing.fresh_store(app)" if run.client.app.eager else "pass a timeout that lies in the future"
            run.abandon(f"the wait for the signal {name!r} timed out at once {MAX_SPINS:,} times: end the loop, or {advice}")

    def _save(self, call: Call, name: str, fields: dict[str, int]) -> None:
        self._run.check_not_stopped()
        self._replay.add(call, name, msgspec.json.encode(fields).decode())
        self._journal.flush()

    def _has_message(self, store: WorkflowStore, message: str) -> bool:
        if not self._run.client.app.eager:
            extended(self._run.client.app.store, needs="take_message")
        return bool(store.links(self._run.job.id, 1, inbox_name(message)))

    def _take(self, message: str, stored: str) -> None:
        """Make the oldest unread message the signal of this wait. A wait that the task has abandoned takes none."""
        run, inbox = self._run, inbox_name(message)
        run.check_not_stopped()
        if run.has_ended:
            raise Suspend(0, "has ended", parked=True)
        store = cast(ExtendedStore, run.client.signal_store())
        if not run.read_set.write(None, lambda _, known: store.take_message(*run.claim, known, inbox, stored)):
            run.lose()

    def _decoder(self, what: str, kind: object) -> Callable[[str], Any]:
        try:
            return value_decoder(kind, what)
        except ArgumentsError as error:
            self._run.abandon(str(error))

    def _expect(self, name: str, kind: object) -> None:
        """Save the signal's type for those who send it, unless that is saved already."""
        text, latest, number = describe_type(kind) or "null", "null", 0
        while (saved := self._journal.saved.get(stored_name(name, EXPECTS, number))) is not None:
            latest, number = saved, number + 1
        if text != latest:
            self._run.check_not_stopped()
            self._journal.add(stored_name(name, EXPECTS, number), text)
            self._journal.flush()

    def _time_out(self, name: str, stored: str) -> None:
        """Store the timeout instead of the signal, unless the signal arrived first."""
        self._run.check_not_stopped()
        link = Link(self._run.job.id, stored, 1, outcome=State.CANCELLED)
        try:
            held = self._run.read_set.write(
                None, lambda store, known: store.append_links(*self._run.claim, known, [link], True)
            )
        except Locked:
            raise Suspend(SECOND, f"an open transaction has sent the signal {name!r}", listens=True) from None
        if not held:
            self._run.lose()
