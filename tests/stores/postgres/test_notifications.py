"""Notifications are small and rare: an empty payload on a channel with a short name, once per batch."""

from __future__ import annotations

from collections.abc import Iterator

import psycopg
import pytest

from rota._utils.clock import SECOND
from rota._utils.ids import new_id
from rota.model import NewJob, WorkerRow
from rota.stores import open_store
from rota.stores.base import Store
from rota.stores.postgres.database import PostgresDatabase
from rota.stores.sql.store import SqlStore
from support.postgres_servers import PostgresServer

LONG = "ñ" * 200
MANY = 20_000


@pytest.fixture
def store(postgres_server: PostgresServer) -> Iterator[Store]:
    """A store in which a worker sleeps."""
    with postgres_server.tables() as url:
        store = open_store(url)
        row = WorkerRow(
            new_id(), name="w", host="h", pid=1, queues=None, tasks=[], concurrency=1, lease=60 * SECOND, version="1"
        )
        store.join(row)
        store.set_idle(row.id, True)
        yield store
        store.close()


@pytest.fixture
def listener(postgres_server: PostgresServer, store: Store) -> Iterator[psycopg.Connection[tuple[object, ...]]]:
    """A connection that listens for the notifications of the store."""
    assert isinstance(store, SqlStore)
    assert isinstance(store._database, PostgresDatabase)
    with postgres_server.connect() as connection:
        connection.execute(psycopg.sql.SQL("listen {}").format(psycopg.sql.Identifier(store._database._queries.channel)))
        yield connection


def heard(listener: psycopg.Connection[tuple[object, ...]]) -> int:
    """Return the number of notifications since the last call."""
    listener.execute("select 1")
    return len(list(listener.notifies(timeout=0)))


@pytest.mark.parametrize("batch", [1, 20, 300])
@pytest.mark.slow(unless="^(1|20)$")
def test_jobs_of_any_size_notify(store: Store, listener: psycopg.Connection[tuple[object, ...]], batch: int) -> None:
    """A notification holds fewer than 8,000 bytes."""
    for size in (7_900, 7_999, 8_000, 8_100, 100_000 // batch):
        args = '["' + "x" * (size - 4) + '"]'
        store.insert([NewJob(new_id(), LONG, LONG, args, key=f"{LONG} {size} {n}") for n in range(batch)])
        assert heard(listener) == 1
    assert [count.jobs for count in store.counts()] == [5 * batch]


@pytest.mark.slow
def test_a_large_batch_notifies_a_few_times_at_most(store: Store, listener: psycopg.Connection[tuple[object, ...]]) -> None:
    """Each notification wakes every worker, and takes a lock that all commits of the server share."""
    store.insert(NewJob(new_id(), task="t", queue="q", args="[]") for _ in range(MANY))
    assert 1 <= heard(listener) <= 5
