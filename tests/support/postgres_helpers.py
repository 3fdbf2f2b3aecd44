"""Shortcuts into a Postgres store, for tests of Postgres-specific behaviour."""

from __future__ import annotations

import psycopg

from rota._utils.clock import SECOND
from rota._utils.ids import new_id
from rota.model import NewJob, WorkerRow
from rota.stores.base import Store
from rota.stores.postgres.database import PostgresDatabase
from rota.stores.postgres.pool import PlanMode
from rota.stores.sql.store import SqlStore


def job(**fields: object) -> NewJob:
    return NewJob(new_id(), "t", "q", "[]", **fields)  # type: ignore[arg-type]


def worker(store: Store) -> str:
    row = WorkerRow(new_id(), "w", host="h", pid=1, queues=None, tasks=[], concurrency=1, lease=60 * SECOND, version="1")
    store.join(row)
    return row.id


def database_of(store: Store) -> PostgresDatabase:
    assert isinstance(store, SqlStore)
    assert isinstance(store._database, PostgresDatabase)
    return store._database


def connection_of(store: Store, plans: PlanMode = "generic") -> psycopg.Connection[tuple[object, ...]]:
    """The connection that the store uses next for what is planned so."""
    database = database_of(store)
    with database._pool.session(database._queries, plans) as session:
        return session.driver()
