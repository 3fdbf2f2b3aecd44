"""The commit watch, with which an idle worker notices the commits that send it no notification."""

from __future__ import annotations

import math

from rota.stores.base.workers import SelectiveWakeups

_MIN_INTERVAL = 0.05
_MAX_INTERVAL = 1.0
_BACKOFF = 0.1
"""The interval between checks, as a share of the time that the worker has been idle. Transactions may stay open for hours."""


class CommitWatch:
    """Follows the transactions that were open when the worker became idle. Used only by the dispatcher thread.

    A write notifies the workers that are idle when it runs, not those that are idle when it commits. Deciding at the commit
    would cost every producer, whereas this watch costs only an idle worker.
    """

    def __init__(self, store: SelectiveWakeups) -> None:
        self._store = store
        self._idle_since = 0.0
        self._open: frozenset[int] | None = None
        """The watched transactions, or `None` before the first check."""
        self.due_at = math.inf

    def start(self, now: float) -> None:
        """Begin to watch. The first check is delayed, so a worker that is idle only between two jobs makes none."""
        self._idle_since = now
        self._open = None
        self.due_at = now + _MIN_INTERVAL

    def stop(self) -> None:
        self.due_at = math.inf

    def check(self, now: float) -> bool:
        """Return whether a watched transaction may have committed since the start or the last check."""
        before = self._open
        current = self._store.open_transactions()
        self._open = current if before is None else before & current
        interval = min(max(_BACKOFF * (now - self._idle_since), _MIN_INTERVAL), _MAX_INTERVAL)
        self.due_at = now + interval if self._open else math.inf
        return self._open != before
