"""Lets concurrent steps return one at a time, in the order in which they were saved.

An "event" is a point that a replay must reach, such as the beginning or the end of a step. It is named by a stored name, and it
has "passed" once the run has reached it. A "flow" is an asyncio task or a thread.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Container, Mapping
from dataclasses import dataclass, field
from enum import Enum, auto
from heapq import heappop, heappush
from itertools import count

from rota._utils.clock import monotonic
from rota._utils.loops import has_ready_callback, running_loop
from rota._utils.threads import is_thread
from rota.rules.steps.names import step_of
from rota.rules.steps.replay import Position, just_before
from rota.tasks.current_job import is_in_running_job

_POLL = 1.0
"""Seconds after which a waiter polls again, although nothing has woken it."""
_REPLAY_PAUSE = 0.025
"""Seconds that a thread gets to act on a saved outcome before the next is returned. Rota cannot detect that it has acted."""
_PAUSE = 0.002
"""Like `_REPLAY_PAUSE`, for a new outcome. It is shorter because new steps rarely end at the same moment."""
_HOLD, _HOLD_POLL = 1.0, 0.005
"""A waiter whose outcome nothing awaits is held while a step's function runs, and for `_HOLD` seconds after the last step.

Such a waiter polls every `_HOLD_POLL` seconds.
"""
_MAX_YIELDS = 100
"""The most times that a waiter yields to the job's other coroutines.

The limit is needed because a coroutine may spin for ever, and uvloop hides whether any coroutine is ready.
"""


class Goal(Enum):
    """What a call waits for."""

    TURN = auto()
    """All the events before the call's own event have passed."""
    REPLAYED = auto()
    """All the saved events have passed."""
    QUIET = auto()
    """All events have passed and no wait is still looking, so the wait that was over first can take the next turn."""


@dataclass(eq=False)
class Waiter:
    goal: Goal
    flow: object
    event: str | None = None
    rank: tuple[int, ...] = ()
    """Among the waiters for `Goal.QUIET`, the one with the lowest rank goes first."""
    is_forsaken: Callable[[], bool] = lambda: False
    """Returns whether nothing awaits the call's outcome. Such a waiter lets others go first while the task may yet await it."""
    wake: Callable[[], object] = lambda: None
    yields: int = 0
    since: float = field(default_factory=monotonic)


@dataclass
class _Recipient:
    """The asyncio task or thread that got the latest outcome. `until` is the end of its time to act on that outcome."""

    flow: object
    until: float
    loop: object = field(default_factory=running_loop)


class Order:
    """The events of one scope that have yet to pass. The caller holds the run's lock, and does the sleeping."""

    def __init__(self, events: Mapping[str, Position], skipped: Container[str]) -> None:
        self._positions = dict(events)
        self._skipped = {event for event in events if step_of(event) in skipped} if skipped else set()
        """The events that a run has skipped. If one of them occurs after all, they are all expected again."""
        self._heap = sorted(zip(events.values(), events, strict=True))
        self._expected = events.keys() - self._skipped
        """The events that must pass before any later event can."""
        self._saved = set(events)
        """The events that come from earlier runs."""
        self._saved_left = len(self._expected)
        """How many of the expected events come from earlier runs."""
        self._present: set[str] = set()
        """The events whose steps the task has called."""
        self._waiters: dict[Goal, dict[object, Waiter]] = {goal: {} for goal in Goal}
        self._recipient: _Recipient | None = None
        self._has_acted = True
        """Whether the task has acted on the last saved outcome that it got."""
        self._numbers = count(len(events))
        self.looking: set[object] = set()
        """The waits that are checking whether they have finished."""
        self.running = 0
        """The number of step functions that are running."""
        self.moved_at = monotonic()

    @property
    def is_replayed(self) -> bool:
        return not self._saved_left

    @property
    def is_stalled(self) -> bool:
        """Whether the next event belongs to a step that the task has not called, and no step's function is running."""
        return (head := self.head()) is not None and head not in self._present and not self.running

    def head(self) -> str | None:
        """Return the next event that is expected. Withdrawn events leave the heap only here."""
        while self._heap:
            _position, event = self._heap[0]
            if event in self._expected:
                return event
            heappop(self._heap)
        return None

    def is_before(self, event: str | None, position: Position) -> bool:
        return event is not None and event in self._positions and self._positions[event] < position

    def has(self, event: str) -> bool:
        return event in self._positions

    def pass_if_next(self, event: str) -> bool:
        """Pass the event if it is next, and another saved one follows. This wakes no waiter."""
        if self._saved_left < 2 or self._skipped or self.head() != event:
            return False
        heappop(self._heap)
        self._expected.remove(event)
        self._saved_left -= 1
        del self._positions[event]
        return True

    def arrive(self, flow: object, event: str | None) -> None:
        """Note that an asyncio task or a thread has called a step. If the step has an event, it will wait for its turn."""
        recipient = self._recipient
        # A recipient that calls its next step has acted on its outcome, so the next outcome need not wait as long. This
        # applies only to a thread without an event loop. On a loop, `_handover` checks the loop's callbacks.
        if recipient is not None and recipient.flow is flow and recipient.loop is None:
            recipient.until = min(recipient.until, monotonic() + (0 if self._has_acted else _PAUSE))
        if event is not None:
            self._restore(event)
            self._present.add(event)
        self.wake()

    def append(self, event: str) -> str | None:
        """Give a new outcome a turn after the other new outcomes, but before the saved events that are still expected.

        Returns the first of those saved events, if there is one.
        """
        expected_saved = ((at, each) for at, each in self._heap if each in self._expected and each in self._saved)
        position, first_saved = min(expected_saved) if self._saved_left else ((math.inf, math.inf), None)
        self._positions[event] = just_before(position, next(self._numbers))
        self._saved.discard(event)
        self._expect(event)
        self._present.add(event)
        return first_saved

    def passed(self, event: str) -> None:
        """Remove an event from the order, because its call has ended or because the event needs no turn."""
        if event in self._positions:
            self._restore(event)
            self.withdraw(event)
            del self._positions[event]

    def withdraw(self, event: str) -> None:
        """Let later events proceed without this event. It keeps its position, in case its step is called again."""
        if event == self.head():
            self.moved_at = monotonic()
        self._present.discard(event)
        if event in self._expected:
            self._expected.remove(event)
            if event in self._saved:
                self._saved_left -= 1
        self.wake()

    def skip(self) -> list[str]:
        """Skip the next events, up to one whose step has been called, and return them."""
        skipped = []
        while (head := self.head()) is not None and head not in self._present:
            skipped.append(head)
            self._skipped.add(head)
            self.withdraw(head)
        return skipped

    def stop_looking(self, call: object) -> None:
        if call in self.looking:
            self.looking.remove(call)
            self.wake()

    def add(self, waiter: Waiter) -> None:
        # A waiter for a turn is keyed by its event, so that `_next` can look it up. Any other waiter is its own key.
        self._waiters[waiter.goal][waiter.event or waiter] = waiter

    def remove(self, waiter: Waiter) -> None:
        self._waiters[waiter.goal].pop(waiter.event or waiter, None)
        self.wake()

    def pause(self, waiter: Waiter) -> float | None:
        """Return the seconds that a waiter sleeps before it polls again, or `None` if it may proceed."""
        if waiter.goal is Goal.REPLAYED and self.is_replayed and self._has_acted:
            return None
        if waiter is not self._next():
            return _HOLD_POLL if waiter.is_forsaken() else _POLL
        if (pause := self._handover(waiter)) is None:
            self._has_acted = True  # the recipient of the previous outcome has had its time to act
        return pause

    def hand_to(self, flow: object, *, replayed: bool) -> None:
        """Note that this flow gets an outcome now, and needs time to act on it before the next outcome is returned."""
        self._recipient = _Recipient(flow, monotonic() + (_REPLAY_PAUSE if replayed else _PAUSE))
        self._has_acted = not replayed

    def wake(self) -> None:
        if (waiter := self._next()) is not None:
            waiter.wake()
        if self.is_replayed and self._has_acted:
            for waiter in self._waiters[Goal.REPLAYED].values():
                waiter.wake()
            self._waiters[Goal.REPLAYED].clear()

    def _next(self) -> Waiter | None:
        """Return the waiter that may proceed next, if any."""
        # After the last saved outcome, one waiter for `Goal.REPLAYED` waits until the task has acted on that outcome. `wake`
        # then releases the other waiters for that goal.
        if self.is_replayed and not self._has_acted and self._waiters[Goal.REPLAYED]:
            return next(iter(self._waiters[Goal.REPLAYED].values()))
        if (head := self.head()) is not None:
            return self._waiters[Goal.TURN].get(head)
        ready = (each for each in self._waiters[Goal.QUIET].values() if not self._is_held(each))
        return None if self.looking else min(ready, key=lambda each: each.rank, default=None)

    def _is_held(self, waiter: Waiter) -> bool:
        return waiter.is_forsaken() and (self.running > 0 or monotonic() < max(self.moved_at, waiter.since) + _HOLD)

    def _handover(self, waiter: Waiter) -> float | None:
        """Return the seconds to wait until the task has acted on the previous outcome, or `None` if it has.

        Code that awaits two outcomes must see the first before the second is ready. On an event loop, the task has acted when
        none of the job's callbacks is ready. A thread gets a fixed pause instead. The pause is shorter once the thread has
        ended or has called its next step.
        """
        recipient = self._recipient
        loop = running_loop()
        if loop is not None:
            waiter.yields += 1
            # `has_ready_callback` may be unable to tell, which counts as ready. A pause of 0.0 only yields to the loop.
            if has_ready_callback(loop, is_in_running_job) is not False and waiter.yields <= _MAX_YIELDS:
                return 0.0
            if recipient is not None and recipient.loop is loop:
                return None
        if recipient is None:
            return None
        if is_thread(recipient.flow) and not recipient.flow.is_alive():
            recipient.until = min(recipient.until, monotonic() + _PAUSE)
        left = recipient.until - monotonic()
        # If the recipient is itself the waiter, it has acted already.
        has_acted = left <= 0 or recipient.flow is waiter.flow
        return None if has_acted else min(left, _PAUSE)

    def _restore(self, event: str) -> None:
        """Expect this event again. If it was skipped, expect all the skipped events again."""
        if event in self._skipped:
            for each in self._skipped & self._positions.keys():
                self._expect(each)
            self._skipped.clear()
            self.moved_at = monotonic()
        self._expect(event)

    def _expect(self, event: str) -> None:
        if event not in self._expected:
            self._expected.add(event)
            if event in self._saved:
                self._saved_left += 1
            heappush(self._heap, (self._positions[event], event))
