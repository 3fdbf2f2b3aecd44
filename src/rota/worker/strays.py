"""Jobs that other code had held in a room which, by this worker's code, they do not need.

A claim empties the rooms of a limit that is gone. Where the limit is still there, and a task has left it or has another key,
only a look at each job tells.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Container, Iterable

from rota.clock import Micros
from rota.limiting import Limiting
from rota.model import Edit, Filter, JobRow, State, WorkerRow
from rota.rules.instances import BadKey
from rota.stores.base import Store

_HELD = (State.HELD,)
_PAGE = 200
_LONGEST = 0.05
"""Seconds for which a step asks for keys: these functions are the app's, and this thread has a lease to keep."""


class Strays:
    """Goes through the held jobs once when the worker has started, and once after others have gone. Used by one thread."""

    def __init__(self, store: Store, limiting: Limiting, tasks: Container[str], now: Callable[[], Micros | None]) -> None:
        self._store = store
        self._limiting = limiting
        self._tasks = tasks
        self._now = now
        self._workers: set[str] = set()
        self._wanted = True
        self._before: str | None = None
        """The id at which to go on, while it is on its way through them."""

    def heed(self, workers: Iterable[WorkerRow]) -> None:
        """Notice that workers have gone: up to their end they held jobs by their own code."""
        former, self._workers = self._workers, {worker.id for worker in workers}
        self._wanted |= not former <= self._workers

    def step(self) -> None:
        """Queue the strays among the next held jobs again; they keep their turn."""
        if self._before is not None:
            self._free_page()
        elif self._wanted:
            if any(room.held for room in self._store.rooms()):  # else the search would read all that is queued, for nothing
                self._free_page()
            self._wanted = False

    def _free_page(self) -> None:
        jobs = self._store.find(Filter(_HELD), _PAGE, self._before)
        before = jobs[-1].id if len(jobs) == _PAGE else None
        until = time.monotonic() + _LONGEST
        strays = []
        for job in jobs:
            if self._is_stray(job):
                strays.append(job.id)
            if time.monotonic() > until:
                before = job.id
                break
        if strays:
            self._store.edit(Edit(), strays, self._now(), only=_HELD)
        self._before = before

    def _is_stray(self, job: JobRow) -> bool:
        if job.task not in self._tasks:
            return False
        try:
            return all((room.limit, room.key) != job.held_by for room in self._limiting.rooms(job.task, job.args))
        except BadKey:
            return True  # the claim that meets it says so
