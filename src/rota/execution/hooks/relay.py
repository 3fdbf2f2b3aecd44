"""Passes lost attempts from the worker that rescued them to one that has their task's failure hooks.

Any worker may rescue any job, even of a task that is unknown there. The rescuer calls its own hooks, and leaves a notice that
names the called hooks. A worker that knows the task takes the notice and calls the remaining hooks. Notices are rows of a
`SeriesTable`, which every built-in store has whether or not history is recorded.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Container, Sequence

from msgspec import Struct

from rota._utils.clock import SECOND, Micros, monotonic
from rota._utils.ids import new_id
from rota.errors import StoreError, StoreUnavailable
from rota.model import Lost, SeriesRange, SeriesRow, State
from rota.rules.history.series import HOOK_NOTICES, HOOK_NOTICES_VERSION
from rota.stores.base import Store
from rota.stores.shared.series import SeriesTable, decoded, encoded, series_table
from rota.tasks.hooks.registry import Hook, Hooks, When

log = logging.getLogger("rota")

POLL_INTERVAL = 5.0
"""Seconds between a worker's checks for notices."""
_RETENTION: Micros = 3600 * SECOND


class Notice(Struct, frozen=True):
    """Lost attempts of one task, and the names of the hooks that were called for them."""

    task: str
    jobs: list[Lost]
    called: list[str]

    def remaining(self, hooks: Hooks) -> list[Hook]:
        """Return the failure hooks that have not been called."""
        return [hook for hook in hooks.of(When.FAILURE, self.task) if _name(hook) not in self.called]


class HookRelay:
    """Leaves and takes notices. After `StoreUnavailable`, the next call continues.

    Used by one thread: a worker's heartbeat, or an inline run that has rescued jobs.
    """

    def __init__(self, store: Store, hooks: Hooks, tasks: Container[str], now: Callable[[], Micros | None]) -> None:
        self._store = store
        self._table = series_table(store)
        self._hooks = hooks
        self._tasks = tasks
        self._now = now
        self._unsent: list[Lost] = []
        self._seen = 0
        self._poll_at = 0.0
        self._failing = False

    def add(self, jobs: Sequence[Lost]) -> None:
        """Buffer rescued jobs whose local hooks are being called."""
        if self._table is not None:
            self._unsent += [job for job in jobs if job.state is not State.CANCELLED]

    def flush(self, worker: str) -> None:
        """Leave notices for the buffered jobs that a worker other than this one may have hooks for."""
        if self._table is None or not self._unsent:
            return
        try:
            if notices := self._notices_for_others(worker):
                self._write(self._table, notices)
        except StoreUnavailable:
            raise
        except StoreError as error:
            self._warn(error)
        self._unsent = []

    def take(self) -> list[Notice]:
        """Remove and return the notices for which this app has hooks, if a check is due. No other worker gets them."""
        if self._table is None or monotonic() < self._poll_at or not self._hooks.has_failure:
            return []
        self._poll_at = monotonic() + POLL_INTERVAL
        try:
            return self._take(self._table)
        except StoreUnavailable:  # the heartbeat reports an outage
            return []
        except StoreError as error:
            self._warn(error)
            return []

    def _notices_for_others(self, worker: str) -> list[Notice]:
        """Return a notice for each buffered task that another worker knows, or that this worker does not know."""
        elsewhere = {task for other in self._store.workers() if other.id != worker for task in other.tasks}
        by_task: dict[str, list[Lost]] = {}
        for job in self._unsent:
            if job.task in elsewhere or job.task not in self._tasks:
                by_task.setdefault(job.task, []).append(job)
        notices = []
        for task, jobs in by_task.items():
            called = [_name(hook) for hook in self._hooks.of(When.FAILURE, task)]
            notices.append(Notice(task, jobs, called))
        return notices

    def _write(self, table: SeriesTable, notices: list[Notice]) -> None:
        """Append the notices and delete expired ones. Try again if another worker has changed the series meanwhile."""
        while True:
            now, rows = table.read([SeriesRange(HOOK_NOTICES_VERSION)], self._now())
            expected, last = _version_in(rows)
            first = max(now, last + 1)
            put = [encoded(HOOK_NOTICES, first + at, notice) for at, notice in enumerate(notices)]
            expired = SeriesRange(HOOK_NOTICES, 0, max(0, now - _RETENTION))
            try:
                if table.swap(expected, _version(put[-1].position), [expired], put):
                    return
            except StoreUnavailable:
                self._unsent = []  # the notices may have been written, and hooks run at most once
                raise

    def _take(self, table: SeriesTable) -> list[Notice]:
        while True:
            now, rows = table.read([SeriesRange(HOOK_NOTICES_VERSION), SeriesRange(HOOK_NOTICES, self._seen + 1)], self._now())
            expected, last = _version_in(rows)
            ours = {
                position: notice
                for position, notice in decoded(rows, HOOK_NOTICES, Notice)
                if position > now - _RETENTION and notice.task in self._tasks and notice.remaining(self._hooks)
            }
            delete = [SeriesRange(HOOK_NOTICES, position, position) for position in ours]
            if not ours or table.swap(expected, _version(last), delete, []):
                self._seen = last
                return [ours[position] for position in sorted(ours)]

    def _warn(self, error: StoreError) -> None:
        if not self._failing:
            log.warning("failure hooks may miss jobs that a worker with other code rescues: %s", error)
        self._failing = True


def _name(hook: Hook) -> str:
    return ":".join([*hook.location, hook.task or ""])


def _version(last: int) -> SeriesRow:
    return encoded(HOOK_NOTICES_VERSION, 0, (last, new_id()))


def _version_in(rows: Sequence[SeriesRow]) -> tuple[str | None, int]:
    """Return the data of the version row, and the last position in use."""
    data = next((row.data for row in rows if row.series == HOOK_NOTICES_VERSION), None)
    for _position, (last, _nonce) in decoded(rows, HOOK_NOTICES_VERSION, tuple[int, str]):
        return data, last
    return data, 0
