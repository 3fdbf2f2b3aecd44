"""Jobs that run by other code, which lacks a limit that this code has: they get the places that their claims did not take.

So a limit that a deploy adds counts what the old workers still run. Where all workers have the same limits no job is read.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator

from rota.clock import Micros
from rota.limiting import Limiting
from rota.model import Adopted, Filter, JobRow, State, WorkerRow
from rota.rules.instances import BadKey
from rota.stores.base import Store

_PAGE = 1_000
_LONGEST = 0.05
"""Seconds for which a step asks for keys: these functions are the app's, and its thread has a lease to keep."""
_REST = 10
"""So many times as long as a step took pass before the next: a search for what runs may read all that waits."""


class Adopting:
    """Follows what workers run that lack limits of this app's. Used by one thread at a time."""

    def __init__(self, store: Store, limiting: Limiting, now: Callable[[], Micros | None]) -> None:
        self._store = store
        self._limiting = limiting
        self._now = now
        self._lacking: dict[str, set[tuple[str, str]]] = {}
        """By the id of a worker, the limits that it lacks of tasks that it knows: task and name."""
        self._adopted: set[tuple[str, int]] = set()
        """What ran at the last look, by id and claim."""
        self._next_at = 0.0

    def begin(self) -> None:
        """Adopt all that runs now, as is to be done before a first claim."""
        self.heed(self._store.workers())
        self._follow(float("inf"))

    def heed(self, workers: Iterable[WorkerRow]) -> None:
        """These are the workers that there are."""
        ours = set(self._limiting.placing)
        self._lacking = {
            worker.id: lacks
            for worker in workers
            if worker.limits is not None
            and (lacks := {(task, name) for task, name in ours.difference(worker.limits) if task in worker.tasks})
        }

    def step(self) -> None:
        """Adopt what they began since."""
        if (began := time.monotonic()) >= self._next_at:
            self._follow(_LONGEST)
            self._next_at = began + _REST * (time.monotonic() - began)

    def _follow(self, seconds: float) -> None:
        running = {(job.id, job.claim): job for job in self._running()}
        self._adopted &= running.keys()
        until = time.monotonic() + seconds
        new = []
        for attempt in running.keys() - self._adopted:
            new.append(self._with_places(running[attempt]))
            if time.monotonic() > until:
                break
        if placed := [job for job in new if job.places]:
            self._store.adopt(placed, self._now())
        self._adopted.update((job.id, job.claim) for job in new)

    def _running(self) -> Iterator[JobRow]:
        for task in {task for lacks in self._lacking.values() for task, _ in lacks}:
            before, more = None, True
            while more and (page := self._store.find(Filter((State.RUNNING,), task=task), _PAGE, before)):
                yield from (job for job in page if job.worker in self._lacking)
                before, more = page[-1].id, len(page) == _PAGE

    def _with_places(self, job: JobRow) -> Adopted:
        assert job.worker is not None
        try:
            rooms = self._limiting.rooms(job.task, job.args)
        except BadKey:
            rooms = ()
        lacks = self._lacking[job.worker]
        return Adopted(job.id, job.claim, tuple((room.limit, room.key) for room in rooms if (job.task, room.limit) in lacks))
