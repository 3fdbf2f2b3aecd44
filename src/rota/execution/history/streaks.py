"""Sums up what a worker adds to the tasks' streaks, between two flushes of the history."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from msgspec.structs import replace

from rota._utils.clock import Micros
from rota.model import State
from rota.rules.history.streaks import Streak, is_obsolete, merge
from rota.stores.base import Store
from rota.stores.previews import previews
from rota.stores.shared.streaks import change_streaks


class StreakWriter:
    """Keeps one streak for each task until the store has accepted it. One thread at a time may use it."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self.unsent: dict[str, Streak] = {}
        self._retained: set[str] = set()
        """The ids of the unsent failures whose jobs the store keeps."""

    def add(self, parts: Iterable[Streak], retained: Iterable[str]) -> None:
        by_task = {task: [streak] for task, streak in self.unsent.items()}
        for part in parts:
            by_task.setdefault(part.task, []).append(part)
        self.unsent = {task: merge(each) for task, each in by_task.items()}
        self._retained = {*self._retained, *retained} & {job.id for each in self.unsent.values() for job in each.failures}

    def send(self) -> None:
        """Raises `StoreError`, and then keeps the streaks."""
        if self.unsent:
            change_streaks(self._store, self._added_to, self.unsent)
            self.unsent, self._retained = {}, set()

    def delete_obsolete(self, now: Micros) -> None:
        def obsolete(stored: Mapping[str, Streak]) -> dict[str, None]:
            live = [worker for worker in self._store.workers() if worker.lease_until > now] if stored else []
            return {task: None for task, streak in stored.items() if is_obsolete(streak, live, now)}

        change_streaks(self._store, obsolete)

    def _added_to(self, stored: Mapping[str, Streak]) -> dict[str, Streak]:
        """Leave out the jobs that someone has retried or deleted since they failed."""
        jobs = previews(self._store).get(sorted(self._retained)) if self._retained else []
        dismissed = self._retained - {job.id for job in jobs if job.state is State.FAILED}
        sums = {}
        for task, streak in self.unsent.items():
            own = replace(streak, failures=tuple(each for each in streak.failures if each.id not in dismissed))
            sums[task] = merge([stored.get(task, own), own])
        return sums
