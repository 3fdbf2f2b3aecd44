"""Finds the jobs that have finished in SQLite, by reading after each commit."""

from __future__ import annotations

from collections.abc import Collection

from rota._utils.clock import monotonic
from rota._utils.wakeup import Wakeup
from rota.stores.sql.database import Run
from rota.stores.sqlite.channel import Watch

_MIN_PAUSE = 0.002
_PAUSE_FACTOR = 4
"""After a read that found nothing, pause for this many times its duration: a busy store commits without end."""


class SqliteWatch:
    """A `JobWatch` that stores nothing."""

    def __init__(self, read: Run, commits: Watch) -> None:
        self._read = read
        self._commits = commits
        self._ids: set[str] = set()
        self._paused_until = 0.0

    def add(self, ids: Collection[str]) -> Collection[str]:
        self._ids.update(ids)
        return self._finished(ids)

    def remove(self, ids: Collection[str]) -> None:
        self._ids.difference_update(ids)

    def wait(self, timeout: float, wakeup: Wakeup) -> Collection[str]:
        if (pause := self._paused_until - monotonic()) > 0:
            wakeup.wait(min(pause, timeout))
            return ()
        if not self._commits.wait(timeout, wakeup):
            return ()
        began = monotonic()
        if not (finished := self._finished(self._ids)):
            now = monotonic()
            self._paused_until = now + max(_MIN_PAUSE, _PAUSE_FACTOR * (now - began))
        return finished

    def close(self) -> None:
        self._commits.close()

    def _finished(self, ids: Collection[str]) -> set[str]:
        return set(ids).difference(id for (id,) in self._read("unfinished_ids", {"ids": list(ids)}))
