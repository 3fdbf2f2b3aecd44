"""A full batch starts although the transactions that added its items did not see each other."""

from __future__ import annotations

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import psycopg
import pytest

from rota import Rota
from rota._utils.clock import SECOND
from rota.model import NewJob, State
from rota.model.batches import Group, with_group
from rota.stores import open_store
from rota.stores.base import Store
from rota.testing.contract.helpers import NOW, everything, new
from support.effects import conninfo_of
from support.patience import PATIENCE
from support.postgres_servers import PostgresServer
from support.workers import eventually, working

WAIT = 3600 * SECOND


@pytest.fixture
def url(postgres_server: PostgresServer) -> Iterator[str]:
    with postgres_server.tables() as url:
        yield url


@pytest.fixture
def store(url: str) -> Iterator[Store]:
    with closing(open_store(url)) as store:
        yield store


def items(count: int, size: int, **options: str) -> list[NewJob]:
    return [new(context=with_group(None, Group("a" * 32, size, WAIT)), delay=WAIT, **options) for _ in range(count)]


def leaders(store: Store) -> int:
    return sum(job.state is State.QUEUED for job in everything(store))


@pytest.mark.parametrize("count", [1, 2], ids=["enqueue", "enqueue_many"])
def test_a_worker_starts_a_batch_that_two_open_transactions_have_filled(
    url: str, count: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rota.worker.dispatch.poller._RECHECK_DELAYS", ())
    monkeypatch.setattr("rota.worker.dispatch.commit_watch._MIN_INTERVAL", 3600)
    calls = []
    with Rota(url) as app, psycopg.connect(conninfo_of(url)) as first, psycopg.connect(conninfo_of(url)) as second:

        @app.batch(name="index", size=2 * count, wait=3600)
        def index(pages: list[int]) -> None:
            calls.append(len(pages))

        with working(app, poll=600):
            eventually(lambda: [worker.asleep for worker in app.store.workers()] == [True])
            for connection in (first, second):
                index.using(connection=connection).enqueue_many([(1,)] * count)
            first.commit()
            second.commit()
            eventually(lambda: calls)
    assert calls == [2 * count]


@pytest.mark.parametrize("is_late", [False, True], ids=["together", "after the count"])
def test_a_batch_starts_if_its_last_inserts_overlap(store: Store, url: str, is_late: bool) -> None:
    [slow], [fast] = items(1, size=2, key="slow"), items(1, size=2)
    with ThreadPoolExecutor(1) as pool, psycopg.connect(conninfo_of(url)) as gate:
        # The slow insert has done everything but its commit. It saw no other writer, and so leaves no note.
        gate.execute(
            "create function pg_temp.wait() returns trigger language plpgsql as "
            "'begin perform pg_advisory_xact_lock(1); return null; end'"
        )
        gate.execute(
            "create trigger wait after insert on rota_jobs for each row when (new.key = 'slow') execute function pg_temp.wait()"
        )
        gate.execute("select pg_advisory_lock(1)")
        gate.commit()
        inserting = pool.submit(store._database.insert, [slow], NOW)
        eventually(lambda: gate.execute("select from pg_locks where locktype = 'advisory' and not granted").fetchall())
        store.insert([fast], NOW)
        if is_late:
            assert store.promote(10, NOW).next_in == SECOND
        gate.execute("select pg_advisory_unlock(1)")
        inserting.result(PATIENCE)
        gate.execute("drop trigger wait on rota_jobs")
    assert leaders(store) == 0
    store.promote(10, NOW + SECOND)
    assert leaders(store) == 1
    assert store.promote(10, NOW + 2 * SECOND).next_in == WAIT - 2 * SECOND
