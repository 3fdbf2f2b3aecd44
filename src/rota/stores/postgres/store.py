"""`PostgresStore`, which keeps calls that wait for someone's open transaction from using up the connections."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Collection, Iterable, Sequence
from itertools import chain
from typing import TYPE_CHECKING, TypeVar

import psycopg

from rota._utils.clock import Micros
from rota.errors import StoreUnavailable
from rota.model import Changed, Edit, Inserted, NewJob, ScheduleRow, State, Transition
from rota.stores.base.extended import Locked, LockedJob, retry_delay
from rota.stores.shared.batches import Peekable
from rota.stores.sql.store import SqlStore

if TYPE_CHECKING:
    from rota.stores.postgres.database import PostgresDatabase

T = TypeVar("T")

_BRIEF = "200ms"
"""The first wait for a lock. Rota's own transactions end within it."""
_NO_WAIT = "1ms"
_MAX_BUFFERED = 1_000
"""The most jobs of an iterator that are kept in memory, so that their insert can be tried again."""


class PostgresStore(SqlStore):
    """A `SqlStore` in which a caller's open transaction can lock single jobs and keys.

    One blocked call at a time waits in the server, if that leaves a connection for other calls. The others poll.
    """

    opens_on_use = True
    """Every operation opens the store if necessary, and an enqueue on the caller's connection does so on that connection."""

    _database: PostgresDatabase

    def __init__(self, database: PostgresDatabase) -> None:
        super().__init__(database)
        self._waiting = threading.Lock()

    def twin(self) -> PostgresStore:
        return PostgresStore(self._database.clone())

    def insert(self, jobs: Iterable[NewJob], now: Micros | None = None) -> list[Inserted]:
        if not isinstance(jobs, Sequence):
            remaining = Peekable(jobs)
            first = remaining.chunk(_MAX_BUFFERED)
            if (following := remaining.head) is not None:
                return self._database.insert(chain(first, [following], remaining.rest), now)
            jobs = first
        for job in jobs:
            if job.key is not None or job.sequence is not None:
                return self._patiently(lambda store: store.insert(jobs, now))
        return self._database.insert(jobs, now)

    def try_insert(self, jobs: Sequence[NewJob], now: Micros | None = None, *, again: bool = False) -> list[Inserted]:
        return self._try(lambda store: store.insert(jobs, now), _NO_WAIT if again else _BRIEF)

    def fire(self, before: ScheduleRow, after: ScheduleRow, job: NewJob, now: Micros | None = None) -> Inserted | None:
        """Raises `Locked` if a transaction holds the job's key or sequence, so that other schedules need not wait."""
        if job.key is None and job.sequence is None:
            return super().fire(before, after, job, now)
        return self._try(lambda store: store.fire(before, after, job, now), _BRIEF)

    def change(
        self, move: Transition, ids: Sequence[str], now: Micros | None = None, only: Collection[State] = ()
    ) -> list[Changed]:
        return self._patiently(lambda store: store.change(move, ids, now, only))

    def edit(self, edit: Edit, ids: Sequence[str], now: Micros | None = None, only: Collection[State] = ()) -> list[Changed]:
        return self._patiently(lambda store: store.edit(edit, ids, now, only))

    def locked_jobs(self, id: str | None = None) -> list[LockedJob]:
        [(_, may_lock)] = self._database.read("may", {"schema": self._database.schema_name, "table": "rota_jobs"})
        return [LockedJob(*row) for row in self._database.read("locked_jobs", {"job_id": id})] if may_lock else []

    def full_disk(self) -> str | None:
        try:
            self._database.send([("little_memory", {}), ("spill", {})])
        except StoreUnavailable as error:
            if isinstance(error.__cause__, psycopg.errors.DiskFull):
                return "the disk of the Postgres server is full, so writes fail and the server may stop: free some space"
            if not isinstance(error.__cause__, psycopg.errors.ConfigurationLimitExceeded):  # `temp_file_limit`
                raise
        return None

    def _patiently(self, call: Callable[[SqlStore], T]) -> T:
        """Make the call, waiting for locks as long as the database's settings allow."""
        began, lock_timeout = time.monotonic(), _BRIEF
        while True:
            try:
                return self._try(call, lock_timeout)
            except Locked as locked:
                waited = time.monotonic() - began
                if locked.timeout is not None and waited >= locked.timeout:
                    raise
            if self._database.has_spare_connection and self._waiting.acquire(blocking=False):
                try:
                    return call(SqlStore(self._database))
                finally:
                    self._waiting.release()
            time.sleep(retry_delay(waited))
            lock_timeout = _NO_WAIT

    def _try(self, call: Callable[[SqlStore], T], lock_timeout: str) -> T:
        self.open()  # a migration has lock timeouts of its own
        try:
            return call(SqlStore(self._database.with_lock_timeout(lock_timeout)))
        except StoreUnavailable as error:
            if not isinstance(error.__cause__, psycopg.errors.LockNotAvailable):
                raise
            [[timeout]] = self._database.read("lock_wait_limit", {})
            raise Locked(str(error), timeout) from error.__cause__
