"""New indexes on the finished jobs are built while writes continue, and again after an interruption."""

from __future__ import annotations

import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import psycopg
import pytest
from click.testing import CliRunner

from rota import Rota, State
from rota.cli.group import rota
from rota.stores.postgres import indexes
from rota.stores.sql import queries
from support.newer_schema import newer
from support.patience import PATIENCE
from support.pgbouncer import running_pgbouncer
from support.postgres_servers import PostgresServer
from support.workers import eventually, working

SCRIPT = "-- Older processes go on.\n\ncreate index concurrently rota_history_later\non rota_history (task, id);\n"
STEP = "0999_index_rota_history_later"
LAST_BLOCKING = 25
"""The last released migration that indexes finished jobs in its transaction."""


@pytest.fixture
def url(postgres_server: PostgresServer) -> Iterator[str]:
    with postgres_server.database() as url:
        yield url


def is_valid(url: str) -> bool | None:
    """Return `None` if the index does not exist."""
    with psycopg.connect(url) as connection:
        row = connection.execute("select indisvalid from pg_index where indexrelid = to_regclass('rota_history_later')")
        return next((valid for (valid,) in row), None)


def start_backup(url: str) -> psycopg.Connection[tuple[object, ...]]:
    with Rota(url) as app:
        app.migrate()
    backup = psycopg.connect(url)
    backup.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
    backup.execute("select 1 from rota_history")
    return backup


def test_no_new_migration_blocks_writes_while_it_indexes_finished_jobs() -> None:
    blocking = re.compile(r"create (unique index[^;]*?|index (?!concurrently )[^;]*?)\s+on rota_(history|attempts|links)\b")
    found = [number for number, _, text in queries.migrations("postgres") if blocking.search(text)]
    assert max(found) <= LAST_BLOCKING, "use `create index concurrently`"


@pytest.mark.slow
def test_a_worker_runs_jobs_while_its_build_waits_and_the_next_one_replaces_the_invalid_index(url: str) -> None:
    with start_backup(url) as backup, newer(SCRIPT):
        with Rota(url) as app:
            task = app.task(lambda: None, name="nothing")
            with working(app):
                eventually(lambda: is_valid(url) is False)
                assert task.enqueue().wait(30).status is State.SUCCEEDED
        backup.rollback()
        with Rota(url) as app:
            assert [each.name for each in app.pending()] == [STEP]
            with working(app):
                eventually(lambda: is_valid(url))
            assert app.pending() == []


@pytest.mark.slow
@pytest.mark.parametrize("pooled", [False, True])
def test_a_blocked_index_build_stays_pending_and_only_one_process_builds_it_later(
    postgres_server, url, pooled, caplog, monkeypatch
) -> None:
    def migrate() -> list[str]:
        with Rota(through) as app:
            return app.migrate()

    with running_pgbouncer(postgres_server.directory) as bouncer, start_backup(url) as backup, newer(SCRIPT):
        through = bouncer.url(urlsplit(url).path[1:]) if pooled else url
        with monkeypatch.context() as patch:
            patch.setattr(indexes, "_PATIENCE", 0.1)
            assert (migrate(), is_valid(url)) == (["0999_later"], None)
        assert f"backend process {backup.info.backend_pid} has a transaction open" in caplog.text
        monkeypatch.setattr(indexes, "_PATIENCE", PATIENCE)
        with ThreadPoolExecutor() as pool:
            both = [pool.submit(migrate) for _ in range(2)]
            eventually(lambda: "another process that builds it" in caplog.text)
            backup.rollback()
        assert (sorted(each.result() for each in both), is_valid(url)) == ([[], [STEP]], True)


def test_the_printed_sql_builds_the_index_after_the_transaction(url: str) -> None:
    start_backup(url).close()
    with newer(SCRIPT), psycopg.connect(url, autocommit=True) as connection, Rota(url) as app:
        printed = CliRunner().invoke(rota, ["migrate", "--url", url, "--plan", "--sql"]).output
        assert printed.index("commit;") < printed.index("create index concurrently")
        for statement in queries.statements(printed):
            connection.execute(statement.encode())
        assert (app.pending(), is_valid(url)) == ([], True)


@pytest.mark.parametrize("by_hand", [False, True])
@pytest.mark.slow(unless="False")
def test_new_tables_get_the_index_in_their_transaction(url: str, by_hand: bool) -> None:
    with newer(SCRIPT), Rota(url) as app:
        if by_hand:
            with psycopg.connect(url) as connection:
                connection.execute("\n".join(text for _, text in app.schema()).encode())
        else:
            app.send("x")
    assert is_valid(url)
