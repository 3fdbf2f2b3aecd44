"""Finds the jobs that have finished or have new items in SQLite, by reading after each commit."""

from __future__ import annotations

from collections.abc import Collection

from rota._utils.clock import monotonic
from rota._utils.wakeup import Wakeup
from rota.stores.sql.database import RunQuery
from rota.stores.sqlite.channel import Watch

_MIN_PAUSE = 0.002
_PAUSE_FACTOR = 4
"""After a read that found nothing, pause for this many times the read's duration, because a busy store commits constantly."""


class SqliteWatch:
    """A `JobWatch` that stores nothing."""

    def __init__(self, read: RunQuery, commits: Watch) -> None:
        self._read = read
        self._commits = commits
        self._writes: dict[str, int | None] = {}
        """The watched jobs, each with the number of writes to its streams that was last seen."""
        self._paused_until = 0.0

    def add(self, ids: Collection[str]) -> Collection[str]:
        self._writes = dict.fromkeys(ids) | self._writes
        return self._changed(ids)

    def remove(self, ids: Collection[str]) -> None:
        for id in ids:
            self._writes.pop(id, None)

    def wait(self, timeout: float, wakeup: Wakeup) -> Collection[str]:
        if (pause := self._paused_until - monotonic()) > 0:
            wakeup.wait(min(pause, timeout))
            return ()
        if not self._commits.wait(timeout, wakeup):
            return ()
        began = monotonic()
        if not (changed := self._changed(list(self._writes))):
            now = monotonic()
            self._paused_until = now + max(_MIN_PAUSE, _PAUSE_FACTOR * (now - began))
        return changed

    def close(self) -> None:
        self._commits.close()

    def _changed(self, ids: Collection[str]) -> list[str]:
        """Return the jobs that have finished, are gone or have new items, and remember their numbers of writes."""
        rows = self._read("stream_writes", {"ids": list(ids)})
        found = {row[0]: row[1] for row in rows}  # the number of writes by job id
        changed = [id for id in ids if id not in found or found[id] != self._writes[id]]
        self._writes |= found
        return changed
