"""Jobs under limits that were claimed ahead, and whose room was closed or made smaller while they wait for a slot.

Most wait for milliseconds, and of these the store is not asked.
"""

from __future__ import annotations

import time
from collections.abc import Callable

from rota.attempt import Run
from rota.clock import Micros
from rota.limiting import Limiting
from rota.rules.sizes import Concurrency
from rota.stores.base import Store
from rota.worker.crew import Crew

_LOOK = 0.1
"""Seconds between two looks at who waits."""
_REST = 10
"""After a look it rests for so many times as long as that took, if that is more: there may be very many rooms."""


class Ahead:
    """Used by the ledger's thread alone."""

    def __init__(self, crew: Crew, store: Store, limiting: Limiting, now: Callable[[], Micros | None]) -> None:
        self._crew = crew
        self._store = store
        self._limiting = limiting
        self._now = now
        self._waited: set[Run] = set()
        self.next_at = 0.0
        """When to look again while jobs wait, by `time.monotonic`."""

    def look(self) -> None:
        """Hand back what a claim would not let in now, where jobs have waited since the last look."""
        began = time.monotonic()
        if began < self.next_at:
            return
        waited, self._waited = self._waited, self._crew.waiting_in_places()
        if not waited.isdisjoint(self._waited):
            self._crew.turn_away(self._shut({room for run in self._waited for room in run.places}))
        self.next_at = began + max(_LOOK, _REST * (time.monotonic() - began))

    def _shut(self, rooms: set[tuple[str, str]]) -> set[tuple[str, str]]:
        """Those of these rooms that are closed, or in which more places are taken than there are."""
        sizes = self._limiting.sizes(self._store.overrides())
        rows = [row for row in self._store.rooms() if (row.name, row.key) in rooms]
        shut = [row for row in rows if isinstance(size := sizes.get(row.name), Concurrency) and row.running > size.most]
        if any(row.closed_until for row in rows):
            now = self._now() or self._store.vitals().now
            shut += [row for row in rows if (row.closed_until or 0) > now]
        return {(row.name, row.key) for row in shut}
