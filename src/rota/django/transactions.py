"""Joins Django's open transaction: to enqueue jobs in it, and to read those that it has not committed yet."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from django.db import connections

from rota.app import Rota
from rota.app.client import Client
from rota.django.config import Config
from rota.django.sandbox import store_in_use
from rota.django.store import ProjectStore
from rota.errors import NotSupported
from rota.model import AttemptRow, Inserted, JobRow, NewJob, State
from rota.stores.base.dialect import Steps
from rota.stores.shared.batches import peek
from rota.stores.sql import rows
from rota.stores.transactions import WrongDatabase, run_steps, sync_adapter
from rota.stores.transactions.django import in_own_transaction, pending_callbacks
from rota.stores.transactions.enqueue import DeferredInsert, insert_through

StoredJob = tuple[JobRow, list[AttemptRow]]


class ProjectApp(Rota):
    """An app whose store follows the settings, and whose jobs join Django's open transaction."""

    def __init__(self, config: Config) -> None:
        super().__init__("", **config.app_options)
        self.lazy_store = self.project_store = ProjectStore(config)
        self._client = _ProjectClient(self, self.project_store)


class _ProjectClient(Client):
    def __init__(self, app: Rota, store: ProjectStore) -> None:
        super().__init__(app)
        self._app = app
        self._store = store

    def _insert(self, jobs: Iterable[NewJob], connection: object) -> list[Inserted]:
        config = self._store.config
        if connection is None:
            connection = open_transaction(config)
        is_derived = store_in_use(self._app) is self._store and self._store.is_derived
        if is_derived and getattr(connection, "alias", None) == config.database:
            # No fallback to `on_commit`: here a mismatch means that the job would go to the wrong database.
            adapter = sync_adapter(connection, "enqueue")
            first, jobs = peek(jobs)
            return insert_through(self._store.open_for_transaction(), adapter, first, jobs, self.app.now)
        return super()._insert(jobs, connection)

    def _step_connection(self) -> object:
        if (scoped := super()._step_connection()) is not None:
            return scoped
        found = [each for each in connections.all(initialized_only=True) if in_own_transaction(each)]
        return min(found, key=lambda each: each.alias != self._store.config.database, default=None)


def open_transaction(config: Config) -> Any:
    """Return the connection whose transaction a job should wait for, or `None` if this thread has no open transaction.

    The alias's own database comes first, because only it can carry the job.
    """
    other = None
    for connection in connections.all(initialized_only=True):
        if connection.alias == config.database:
            if connection.in_atomic_block or (config.in_database and in_transaction(connection)):
                return connection
        elif other is None and connection.in_atomic_block:
            other = connection
    return other


def in_transaction(connection: Any) -> bool:
    """Return whether the connection is in an atomic block or has autocommit turned off. Does not connect."""
    return bool(connection.in_atomic_block or (connection.connection is not None and not connection.autocommit))


def find_job(app: Rota, config: Config, id: str) -> StoredJob | None:
    """Return a job and its unsuccessful attempts, even if this thread's transaction has not committed it.

    The store is asked first, because the transaction's snapshot may hide a worker's progress.
    """
    connection = open_transaction(config)
    store = app.store if connection is None else app.lazy_store.open_for_transaction()
    for row in store.get([id]):
        return row, store.attempts(id) if _has_attempt_rows(row) else []
    if connection is None:
        return None
    for callback in pending_callbacks():
        if isinstance(callback, DeferredInsert) and not callback.done and callback.store is store:
            for job in callback.jobs:
                if job.id == id:
                    return _pending_row(job), []
    try:
        return run_steps(store, sync_adapter(connection, "get_result"), _find_steps(id))
    except (WrongDatabase, NotSupported):
        return None


def _find_steps(id: str) -> Steps[StoredJob | None]:
    found = yield "get", {"ids": [id]}
    if not found:
        return None
    row = rows.job(found[0])
    attempts = (yield "attempts", {"ids": [id]}) if _has_attempt_rows(row) else []
    return row, [rows.attempt(attempt) for attempt in attempts]


def _has_attempt_rows(row: JobRow) -> bool:
    return row.attempt > (row.state in (State.RUNNING, State.SUCCEEDED))


def _pending_row(job: NewJob) -> JobRow:
    due = job.run_at or 0
    return JobRow(job.id, job.task, job.queue, State.QUEUED, job.priority, due, 0, 0, 0, job.max_attempts, job.args, job.key)
