"""The queues that a worker claims from: those that it is given or discovers, without the paused ones."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence

from rota._utils.clock import SECOND, Micros
from rota.rules.queues.pauses import ALL_QUEUES, is_queue_paused, paused_tasks
from rota.stores.base import Store

REFRESH_INTERVAL = 1.0
"""Maximum seconds between checks of the queue list, pauses and scheduled jobs while notifications keep yielding jobs."""
RETRY_DELAY = 0.05
"""Minimum seconds before a check that found nothing to do is repeated."""
_QUEUE_MEMORY = 60.0
"""Seconds for which a worker that serves all queues keeps claiming from an empty one: limits may be holding its jobs."""
_MAX_REMEMBERED_QUEUES = 100
"""Maximum number of such queues. Each makes a claim slightly more expensive."""


class QueueSet:
    """Tracks discovered and paused queues. Used only by the dispatcher thread."""

    def __init__(
        self,
        store: Store,
        now: Callable[[], Micros | None],
        clock: Callable[[], float],
        queues: Sequence[str] | None,
        declared_queues: Iterable[str],
        excluded: Iterable[str] = (),
        limits: bool = False,
    ) -> None:
        self._store = store
        self._now = now
        self._clock = clock
        self.serves_all = queues is None
        self._discovers_held = limits and self.serves_all
        self._excluded = frozenset(excluded)
        given = declared_queues if queues is None else queues
        self._base = tuple(dict.fromkeys(name for name in given if name not in self._excluded))
        """Queues that are always claimed from: the configured queues or, with `serves_all`, the tasks' declared queues."""
        self._seen: dict[str, float] = {}
        """When each discovered queue last had queued or held jobs, most recent last."""
        self.names = self._base
        """The queues to claim from."""
        self.paused: frozenset[str] = frozenset()
        """The names of the pauses."""
        self.paused_queues: frozenset[str] = frozenset()
        self.paused_tasks: tuple[str, ...] = ()
        self.paused_as_of = float("-inf")
        self.pauses_due_at = 0.0
        self.discovery_due_at = 0.0

    @property
    def should_discover(self) -> bool:
        return self.serves_all and self._clock() >= self.discovery_due_at

    def discover(self) -> bool:
        """Look for new queues, and return whether a served one has queued jobs. This writes nothing to the store."""
        if self._discovers_held:
            queued, held = self._store.waiting_queues()
        else:
            queued = self._store.queues()
            held = []
        names = dict.fromkeys(name for name in (*queued, *held) if name not in self._excluded)
        now = self._clock()
        self.discovery_due_at = now + REFRESH_INTERVAL
        if not self.serves_all:
            return any(name in names for name in self.names)
        before = [(name, at) for name, at in self._seen.items() if name not in names and now - at < _QUEUE_MEMORY]
        self._seen = dict(before[-_MAX_REMEMBERED_QUEUES:]) | dict.fromkeys(names, now)
        self._select()
        return ALL_QUEUES not in self.paused and not (self.paused | self._excluded).issuperset(queued)

    def expect_pause(self, *, soon: bool = False) -> None:
        """Make a refresh of the pauses due: a second after the last one or, with `soon`, as early as allowed."""
        at = max(self._clock(), self.paused_as_of + RETRY_DELAY) if soon else self.paused_as_of + REFRESH_INTERVAL
        self.pauses_due_at = min(self.pauses_due_at, at)

    def refresh_if_due(self) -> bool:
        """Read the pauses if one is expected or ending. Return whether a queue was resumed."""
        return self._clock() >= self.pauses_due_at and self._refresh()

    def refresh_if_stale(self) -> bool:
        """Read the pauses unless that was done within the last second. Return whether a queue was resumed."""
        return self._clock() - self.paused_as_of >= REFRESH_INTERVAL and self._refresh()

    def _refresh(self) -> bool:
        found = self._store.paused(self._now())
        self.paused_as_of = now = self._clock()
        self.pauses_due_at = float("inf") if found.next_in is None else now + max(found.next_in / SECOND, RETRY_DELAY)
        before = self.paused
        self.paused = found.queues
        if self.paused != before:
            self.paused_tasks = paused_tasks(self.paused)
            self._select()
        return not self.paused >= before

    def _select(self) -> None:
        """Leave paused queues out of claims. That adds no cost to a claim, and a claim with no queues is free."""
        known = dict.fromkeys([*self._base, *self._seen])
        self.names = tuple(name for name in known if not is_queue_paused(name, self.paused))
        self.paused_queues = self.paused.union(known) if ALL_QUEUES in self.paused else self.paused
