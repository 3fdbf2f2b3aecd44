"""Reads a job's saved steps into what a replay needs: their outcomes, and the order in which the task got them."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterable
from functools import partial
from typing import NamedTuple

import msgspec
from msgspec import Struct

from rota.codec.steps.arguments import Digest
from rota.codec.steps.errors import TYPES, SavedError
from rota.model import State
from rota.rules.steps.names import ERROR, SEEN, SIGNAL, number_in, split_name, step_of, stored_name, tag_of, timeouts_before

Position = tuple[float, ...]
"""The place of an event in a replay. `just_before` puts another between any two."""
TOP = ""
"""The scope of the steps that are inside no other step. Any other scope is the `ended` event of the step around them."""
_BEGAN = "began"
_VALUE_TAGS = frozenset(("", SIGNAL, *TYPES))


class FailedCall(SavedError, frozen=True, omit_defaults=True):
    """The error of one call of a step."""

    outcomes: dict[int, tuple[State, str | None]] = msgspec.field(default_factory=dict)
    """For a gather, how its jobs that had not succeeded had ended when it raised, and why, by their numbers."""
    called_with: Digest | None = None
    """The digest of the arguments that the step's function was called with."""
    arguments: str | None = None
    """`Digest.short`, which releases up to 0.11.0 saved in place of `called_with`."""
    digest: int | None = None
    """What Rota 0.2.0 saved in place of `arguments`."""


class Renewal(Struct, frozen=True, array_like=True):
    """The deadline of a wait that the task has cancelled and called again."""

    cancellations: int = 0
    """How many calls of the wait came before."""
    until: int = 0


class Mark(Struct, frozen=True, omit_defaults=True):
    """Facts that a step's value has no room for, stored under the tag `SEEN`.

    Under a step's name, a mark is the place at which one of its calls ended. Without a name, it describes the run. A job whose
    steps are all called by the task function itself, and not inside each other, has marks only after a failure or a block.
    """

    call_index: int = msgspec.field(default=0, name="tries")
    """How many errors the step had raised before this call."""
    error: FailedCall | None = None
    """An error that the task is not yet known to have caught."""
    waits: bool = False
    """Whether the step is a sleep, a gather or a signal."""
    before: str | None = None
    """The event that this call ended before, if a replay had not come to its end yet."""

    seconds: float | None = None
    """Set once steps run concurrently: how long the run had lasted when the last step began."""
    began: dict[str, str | None] = {}
    """The `began` events since the previous mark, each with the earlier event that had yet to pass when its step was called."""
    inside: dict[str, str] = {}
    """The scopes of nested steps, by their `ended` events."""
    forgotten: list[str] = []
    """The marks whose errors the task did not catch. Their steps are tried again."""
    strict: bool = False
    """Whether a skipped step fails the job: the task went on after one of those, or a new step passed saved ones."""
    skipped: list[str] = []
    """The steps that a run went on without."""
    pending: list[str] = []
    """The waits that began before any steps ran concurrently, and were not over when some did."""
    renewals: dict[str, Renewal] = {}
    """By the stored name of the wait. The latest counts."""
    conflicts: dict[str, int] = {}
    """By step, how many of its calls in a row have ended in a transaction conflict."""
    postponed: list[str] = []
    """The steps that are saved only with the task's block or transaction. After a rollback, they run before saved steps."""
    failed: tuple[int, str] | None = None
    """A claim, and the step whose uncaught error has ended it. Only pages read this."""


class StoredError(NamedTuple):
    error: FailedCall
    mark: str | None
    """The name of the mark that holds it, or `None` if the task is known to have caught it."""


class ReplayState(Struct):
    """What earlier runs of a job have saved, besides the values."""

    errors: dict[str, StoredError] = {}
    """By the `ended` event of the call."""
    events: defaultdict[str, dict[str, Position]] = msgspec.field(default_factory=partial(defaultdict, dict))
    """By scope, what a replay has to come to: the stored names of values and waits, and `began` and `ended` events."""
    inside: dict[str, str] = {}
    unordered: set[str] = set()
    """The names that were saved before any steps ran concurrently, or by a release that did not record it."""
    moved: set[str] = set()
    """The steps whose values have the place of a mark."""
    skipped: set[str] = set()
    seconds: float | None = None
    """Set if steps ran concurrently: the longest time that a run took to begin one."""
    strict: bool = False
    retried_at: dict[str, Position] = {}
    """By `ended` event, where its error was last forgotten. The events before that are from runs in which the step failed."""
    overtaken: set[str] = set()
    """The `began` events of those runs."""
    renewals: dict[str, Renewal] = {}
    conflicts: dict[str, int] = {}
    postponed: set[str] = set()

    def with_outcomes(self, steps: Iterable[str], scope: str) -> list[str]:
        """Return those of these steps that have a saved value, wait or error. A call that was cancelled has done nothing."""
        failed = {event for event, stored in self.errors.items() if not stored.error.cancelled}
        events = (each for each in self.events[scope] if each in failed or tag_of(each) not in (ERROR, _BEGAN))
        saved = {step_of(event) for event in events} | self.moved
        return [step for step in steps if step in saved]


_decode_mark = msgspec.json.Decoder(Mark | None).decode
_decode_error = msgspec.json.Decoder(FailedCall).decode


def began(step: str, call_index: int) -> str:
    """Return the event of the call of a step's function."""
    return stored_name(step, _BEGAN, call_index)


def ended(step: str, call_index: int) -> str:
    """Return the event at which a call returned or raised. It is also the stored name of the call's error, once caught."""
    return stored_name(step, ERROR, call_index)


def just_before(position: Position, number: int) -> Position:
    """Return a position before this one, and after those that were put there with lower numbers.

    >>> (4, math.inf) < just_before((5, math.inf), 8) < just_before((5, math.inf), 9) < (5, math.inf)
    True
    """
    return (*position[:-1], number, math.inf)


def read_mark(text: str) -> Mark:
    return _decode_mark(text) or Mark(waits=True)


def read_replay_state(saved: Iterable[tuple[str, str]]) -> ReplayState:
    """Return the replay state in these names and values, which are in the order in which they were saved."""
    reader = _Reader()
    links = [(name, text, split_name(name)) for name, text in saved]
    marks = {index: read_mark(text) for index, (_name, text, (_step, tag)) in enumerate(links) if tag == SEEN}
    forgotten = {name: index for index, mark in marks.items() for name in mark.forgotten}
    for index, (name, text, (step, tag)) in enumerate(links):
        if tag in _VALUE_TAGS:
            reader.value(index, step, name)
        elif tag == ERROR:
            reader.error(index, name, _decode_error(text))
        elif tag == SEEN and not step:
            reader.run(index, marks[index])
        elif tag == SEEN:
            reader.end(index, name, marks[index], forgotten_at=forgotten.get(name))
    return reader.finish()


class _Reader:
    def __init__(self) -> None:
        self._replay_state = ReplayState()
        self._events: dict[str, Position] = {}
        self._values: dict[str, str] = {}
        self._marked: set[str] = set()
        """The `ended` events that marks have placed, except those of waits."""

    def value(self, index: int, step: str, name: str) -> None:
        self._events[name], self._values[step] = (index, math.inf), name
        if self._replay_state.seconds is None:
            self._replay_state.unordered.add(name)

    def error(self, index: int, event: str, error: FailedCall) -> None:
        earlier = [self._events[name] for step in error.after if (name := self._values.get(step, "")) in self._events]
        if not error.cancelled:  # only a mark shows that a replay comes to a step that was cancelled
            self._events.setdefault(event, (max(earlier)[0] + 0.5, index, math.inf) if earlier else (index, math.inf))
        if self._replay_state.seconds is None and not earlier:
            self._replay_state.unordered.add(event)
        self._failed(event, StoredError(error, None))

    def run(self, index: int, mark: Mark) -> None:
        replay_state = self._replay_state
        if mark.seconds is not None:
            replay_state.seconds = max(replay_state.seconds or 0.0, mark.seconds)
        for event, before in mark.began.items():
            self._events.setdefault(event, just_before(self._events.get(before or "", (index, math.inf)), index))
        replay_state.inside |= mark.inside
        replay_state.renewals |= mark.renewals
        replay_state.conflicts |= mark.conflicts
        replay_state.unordered.difference_update(mark.pending)
        replay_state.skipped.update(mark.skipped)
        replay_state.postponed.update(mark.postponed)
        replay_state.strict |= mark.strict
        if mark.forgotten:
            replay_state.overtaken = {each for each in self._events if tag_of(each) == _BEGAN}

    def end(self, index: int, name: str, mark: Mark, *, forgotten_at: int | None) -> None:
        event = ended(step_of(name), mark.call_index)
        before = self._events.get(mark.before or "")
        if forgotten_at is not None:
            self._replay_state.errors.pop(event, None)
            self._replay_state.retried_at[event] = (forgotten_at,)
        elif mark.error is not None:
            self._failed(event, StoredError(mark.error, name))
        if forgotten_at is None or not mark.waits:  # a wait that begins anew ends later than it did
            self._events.setdefault(event, (index, math.inf) if before is None else just_before(before, index))
        if not mark.waits:
            self._marked.add(event)

    def finish(self) -> ReplayState:
        replay_state = self._replay_state
        for event in self._marked - replay_state.errors.keys():  # the step's value takes the place of that call
            if self._events.pop(self._values.get(step := step_of(event), ""), None):
                replay_state.moved.add(step)
        if self._events and not replay_state.inside:
            replay_state.events[TOP] = self._events
            return replay_state
        latest = {step_of(event): scope for event, scope in replay_state.inside.items()}
        for event, position in self._events.items():
            step, tag = split_name(event)
            is_try = tag in (ERROR, _BEGAN)
            scope = replay_state.inside.get(ended(step, number_in(event)), TOP) if is_try else latest.get(step, TOP)
            if tag == SIGNAL:  # each wait for it has its own
                scope = replay_state.inside.get(ended(step, timeouts_before(event)), TOP)
            replay_state.events[scope][event] = position
        return replay_state

    def _failed(self, event: str, stored: StoredError) -> None:
        if event not in self._replay_state.errors or stored.mark is not None:
            # A value that precedes an error was being saved when the task cancelled the step.
            self._events.pop(self._values.get(step_of(event), "") if stored.error.cancelled else "", None)
        self._replay_state.errors[event] = stored
