"""Migrations upgrade the tables of an older release and keep their jobs."""

from __future__ import annotations

import re
import sqlite3
from contextlib import closing, nullcontext
from functools import partial
from pathlib import Path

import psycopg
import pytest

from rota._utils.ids import new_id
from rota.errors import StoreUnavailable
from rota.model import Completion, State, Succeeded, WorkerRow
from rota.stores import open_store
from rota.stores.sql import queries
from rota.testing.contract.limits.helpers import ONE, admit
from support.postgres_servers import PostgresServer
from support.workers import eventually

STANDING = "select 1 from pg_stat_activity where application_name = 'rota' and state = 'idle in transaction'"


def make_tables(url: str, steps: list[tuple[str, str]], upto: str, jobs: list[str]) -> None:
    """Make the tables of an older Rota, with these jobs of a task `mail` in them."""
    text = "\n".join(text for name, text in steps if name <= upto)
    [table] = re.findall(r"create table (\S.*rota_jobs) \(|create table (rota_jobs) \(", text)
    columns = "id, task, queue, args, priority, due, state, max_attempts, created_at"
    for job in jobs:
        row = f"'{job}', 'mail', 'default', '[[],{{}}]', 0, 1, 'queued', 5, 1"
        text += f"\ninsert into {''.join(table)} ({columns}) values ({row});"
    if url.startswith("sqlite"):
        with closing(sqlite3.connect(url.removeprefix("sqlite:///"))) as connection:
            connection.executescript(text)
    else:
        with psycopg.connect(url.split("&schema=")[0], autocommit=True) as connection:
            connection.execute(text.encode())


def test_postgres_ends_a_migration_whose_process_is_frozen(
    postgres_server: PostgresServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It holds the tables, and all who use them would wait for as long as it does nothing."""
    begun: list[str] = []

    def stand_still(*_: object) -> list[str]:
        begun.append("migration")
        with postgres_server.connect() as other:
            eventually(lambda: not other.execute(STANDING).fetchall())
        return ["0001_tables"]

    monkeypatch.setattr("rota.stores.postgres.stalled._IDLE_TIMEOUT", "200ms")
    monkeypatch.setattr("rota.stores.sql.migrate.migrate", stand_still)
    with postgres_server.schema() as url:
        store = open_store(url)
        with pytest.raises(StoreUnavailable, match=r"open for too long|closed"):
            store.migrate()
        store.close()
    assert begun == ["migration"]


@pytest.mark.parametrize("kind", ["sqlite", "postgres"])
@pytest.mark.slow(unless="sqlite")
def test_a_store_from_before_limits_is_migrated_and_keeps_its_jobs(
    kind: str, tmp_path: Path, postgres_server: PostgresServer
) -> None:
    with postgres_server.schema() as postgres_url:
        url = postgres_url if kind == "postgres" else f"sqlite:///{tmp_path / 'jobs.db'}"
        jobs = [new_id() for _ in range(3)]
        make_tables(url, open_store(url).schema(), "0001_tables", jobs)
        store = open_store(url)
        indexes = []
        if kind == "postgres":
            indexes = [
                "0038_index_rota_jobs_owner",
                "0038_index_rota_history_owner",
                "0039_index_rota_history_debounce",
                "0040_index_rota_history_debounce_key",
            ]
        assert store.migrate() == [name for _, name, _ in queries.migrations(kind)[1:]] + indexes
        worker = WorkerRow(
            new_id(), name="w", host="h", pid=1, queues=None, tasks=["mail"], concurrency=1, lease=600_000_000, version="1"
        )
        store.join(worker)
        found = admit(store, worker.id, ONE, now=None)
        [claimed] = found.claimed
        assert claimed.id == jobs[0]
        assert {each.state for each in store.get(jobs[1:])} == {State.HELD}
        store.finish(worker.id, [Completion(claimed.id, claimed.claim, Succeeded(), permits=found.permits[claimed.id])])
        assert [each.id for each in admit(store, worker.id, ONE, now=None).claimed] == [jobs[1]]
        store.close()


@pytest.mark.parametrize("kind", ["sqlite", "postgres"])
def test_values_that_older_workers_left_out_of_date_are_cleared(
    kind: str, tmp_path: Path, postgres_server: PostgresServer
) -> None:
    rows = """
        insert into rota_limits (name, size, burst, burst_for) values ('a', '5/s', 9, '5/s'), ('b', '1/s', 9, '5/s');
        insert into rota_key_sizes (name, key, size, burst, burst_for)
        values ('a', 'k', '5/s', 9, '5/s'), ('b', 'k', '1/s', 9, '5/s');
        insert into rota_rooms (name, key, started_at, unit_span, unit_span_for) values ('a', '', 7, 2, 7), ('b', '', 8, 2, 7);
        update rota_jobs set claim = 6, excused = 4, losses = case when id = '{first}' then 1 else 4 end"""
    found = """
        select (select burst from rota_limits where name = r.name), (select burst from rota_key_sizes where name = r.name),
               unit_span, (select min(losses) from rota_jobs), (select max(losses) from rota_jobs)
        from rota_rooms as r order by name"""
    with postgres_server.database() if kind == "postgres" else nullcontext(f"sqlite:///{tmp_path / 'jobs.db'}") as url:
        jobs = [new_id(), new_id()]
        make_tables(url, open_store(url).schema(), "0043_lowered_rates", jobs)
        connect = partial(psycopg.connect, url) if kind == "postgres" else partial(sqlite3.connect, tmp_path / "jobs.db")
        with closing(connect()) as connection, closing(open_store(url)) as store:
            for statement in rows.format(first=jobs[0]).split(";"):
                connection.execute(statement)
            connection.commit()
            store.migrate()
            assert connection.execute(found).fetchall() == [(9, 9, 2, 1, 2), (None, None, None, 1, 2)]
