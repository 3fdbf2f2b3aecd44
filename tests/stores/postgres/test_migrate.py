"""A Postgres migration limits its waits for locks, and reports the blocker and the remedy."""

from __future__ import annotations

import re
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from urllib.parse import parse_qs, unquote, urlsplit

import psycopg
import pytest
from psycopg import sql

from rota import Rota
from rota.errors import StoreError, StoreUnavailable
from rota.stores.postgres import migrate
from rota.stores.sql import queries
from rota.stores.sql.migrate import script
from support.newer_schema import GO_ON, newer
from support.postgres_servers import PostgresServer
from support.workers import eventually

pytestmark = pytest.mark.slow


@pytest.fixture
def url(postgres_server: PostgresServer) -> Iterator[str]:
    with postgres_server.schema() as url:
        yield url


def schema_of(url: str) -> str:
    [name] = parse_qs(urlsplit(url).query)["schema"]
    return unquote(name)


def held(connection: psycopg.Connection[tuple[object, ...]], url: str) -> int:
    """Have a connection hold the lock of the schema's migrations, and return the id of its server process."""
    connection.execute("select pg_advisory_xact_lock(hashtext('rota'), hashtext(%s))", [schema_of(url)])
    return connection.info.backend_pid


def test_a_running_migration_is_named_while_it_is_waited_for(
    url: str, postgres_server: PostgresServer, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(migrate, "_WAITS", (0.05, 20.0))
    ran: list[list[str]] = []
    with psycopg.connect(postgres_server.url(), application_name="deploy of web") as other, Rota(url) as app:
        pid = held(other, url)
        migrating = threading.Thread(target=lambda: ran.append(app.migrate()))
        migrating.start()
        eventually(lambda: caplog.records)
        other.rollback()
        migrating.join()
    [record] = caplog.records
    assert re.search(
        rf"waiting for another process that migrates .*process {pid} holds the lock \(deploy of web, user postgres, "
        r"idle in transaction, its transaction began at \d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC\)",
        record.getMessage(),
    )
    assert ran == [[name for _, name, _ in queries.migrations("postgres")]]


def test_the_wait_for_a_running_migration_times_out(
    url: str, postgres_server: PostgresServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(migrate, "_WAITS", (0.05, 0.05))
    with psycopg.connect(postgres_server.url(), application_name="hung") as other, Rota(url) as app:
        pid = held(other, url)
        with pytest.raises(
            StoreUnavailable,
            match=rf"for more than 0\.1 s: .*process {pid} holds the lock \(hung.*pg_terminate_backend\({pid}\)",
        ):
            app.send("x")
        other.rollback()
        app.send("x")


def test_a_migration_of_another_schema_is_not_waited_for(
    url: str, postgres_server: PostgresServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(migrate, "_WAITS", (0.05, 0.05))
    with psycopg.connect(postgres_server.url()) as other, Rota(url) as app:
        held(other, url.replace("schema=", "schema=not-"))
        app.send("x")


def test_a_migration_limits_its_wait_for_a_table_and_names_the_blocker(
    url: str, postgres_server: PostgresServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(migrate, "_LOCK_TIMEOUT", 0.2)
    with Rota(url) as app:
        app.migrate()
        with psycopg.connect(postgres_server.url(), application_name="report") as other:
            other.execute(sql.SQL("select 1 from {}.rota_jobs").format(sql.Identifier(schema_of(url))))
            raises_lock_timeout = pytest.raises(
                StoreUnavailable, match=rf"could not lock rota_jobs .*process {other.info.backend_pid} holds the lock \(report"
            )
            with newer(GO_ON), Rota(url) as late, raises_lock_timeout as refused:
                late.migrate()
            assert "'alter table rota_jobs add column colour text'" in str(refused.value)
        with newer(GO_ON):
            assert app.migrate() == ["0999_later"]


def test_an_automatic_migration_during_a_backup_blocks_queries_only_briefly_and_names_the_backup(
    url: str, postgres_server: PostgresServer, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(migrate, "_LOCK_TIMEOUT", 5.0)
    monkeypatch.setattr(migrate, "_PAUSE", 0.3)
    read = sql.SQL("select 1 from {}.rota_jobs").format(sql.Identifier(schema_of(url)))
    with Rota(url) as app, psycopg.connect(postgres_server.url(), application_name="pg_dump") as backup:
        app.migrate()
        backup.execute(read)
        with newer(GO_ON), Rota(url) as late, postgres_server.connect() as running, ThreadPoolExecutor() as pool:
            running.execute("set lock_timeout = '4s'")
            sending = pool.submit(late.send, "x")
            while not wait([sending], 0.05).done:
                running.execute(read)
            holder = rf"rota_jobs.*process {backup.info.backend_pid} holds the lock \(pg_dump"
            with pytest.raises(StoreUnavailable, match=holder):
                sending.result()
            assert re.search(f"is waiting to lock {holder}", caplog.text)
            backup.rollback()
            late.send("x")


def test_a_prepared_transaction_that_holds_a_table_is_named(
    url: str, postgres_server: PostgresServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(migrate, "_LOCK_TIMEOUT", 0.2)
    with Rota(url) as app, psycopg.connect(postgres_server.url(), autocommit=True) as other:
        app.migrate()
        other.execute("begin")
        other.execute(sql.SQL("select 1 from {}.rota_jobs").format(sql.Identifier(schema_of(url))))
        other.execute("prepare transaction 'forgotten'")
        try:
            with newer(GO_ON), Rota(url) as late, pytest.raises(StoreUnavailable, match="see pg_prepared_xacts"):
                late.migrate()
        finally:
            other.execute("rollback prepared 'forgotten'")


def test_a_user_without_the_create_privilege_learns_which_role_has_it(postgres_server: PostgresServer) -> None:
    with postgres_server.database() as url:
        with psycopg.connect(url, autocommit=True) as admin:
            admin.execute("drop role if exists maker")
            admin.execute("create role maker login")
        plain = url.replace("postgres@", "maker@")
        with Rota(plain, schema="jobs") as app, pytest.raises(StoreError, match=r"may not create .*'jobs'.*rota migrate --sql"):
            app.migrate()
        with Rota(url, schema="jobs") as app:
            app.migrate()
        with psycopg.connect(url, autocommit=True) as admin:
            admin.execute("grant usage on schema jobs to maker")
            admin.execute("grant select, insert, update, delete on all tables in schema jobs to maker")
        with newer(GO_ON), Rota(plain, schema="jobs") as app, pytest.raises(StoreError, match="must be owner of table"):
            app.migrate()
        with psycopg.connect(url, autocommit=True) as admin:
            admin.execute("drop owned by maker")
            admin.execute("drop role maker")


def test_every_migration_script_can_run_in_a_transaction() -> None:
    """All that are due run in one, and what `--sql` prints does too. Only Postgres's concurrent indexes are left out."""
    apart = re.compile(
        r"\bconcurrently\b|\bvacuum\b|alter type .* add value|alter system|create database|^pragma", re.IGNORECASE
    )
    for kind in ("sqlite", "postgres"):
        for name, text in script(kind):
            assert not [statement for statement in queries.statements(text) if apart.search(statement)], name


def test_a_migration_does_not_deadlock_with_a_transaction_that_uses_its_tables_in_another_order(
    url: str, postgres_server: PostgresServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(migrate, "_LOCK_TIMEOUT", 60.0)  # however slow this test's own thread is
    monkeypatch.setattr(migrate, "_PAUSE", 0.01)
    text = "-- Older processes go on.\n"
    text += "alter table rota_history add column colour text;\nalter table rota_jobs add column colour text;\n"
    ran: list[list[str]] = []
    with Rota(url) as app, psycopg.connect(postgres_server.url()) as worker:
        app.migrate()
        schema = sql.Identifier(schema_of(url))
        worker.execute(sql.SQL("select 1 from {}.rota_jobs").format(schema))
        with newer(text), Rota(url) as late:
            migration = threading.Thread(target=lambda: ran.append(late.migrate()))
            migration.start()
            waiting = "select 1 from pg_locks where not granted and pg_backend_pid() = any(pg_blocking_pids(pid))"
            eventually(lambda: worker.execute(waiting).fetchone())
            worker.execute(sql.SQL("select 1 from {}.rota_history").format(schema))
            worker.commit()
            migration.join()
    assert ran == [["0999_later"]]
