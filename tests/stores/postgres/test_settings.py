"""No locale and no setting of a session changes what Rota's SQL does. `test_contract_servers.py` tests them too."""

from __future__ import annotations

import asyncio
import json
import re
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import psycopg
import pytest
import sqlalchemy
from psycopg.sql import SQL, Identifier, Literal

from rota import Rota, State, StoreUnavailable
from rota.admin.transfer import move
from rota.errors import StoreSealed
from rota.model import StoreWarning
from rota.stores import open_store
from rota.stores.postgres.connection import Backend, Connection
from rota.stores.shared.deadline import Activity
from rota.stores.sql import queries
from support.postgres_helpers import database_of, worker
from support.postgres_servers import AWKWARD, PostgresServer

TEXT = "日本 \\ ' é"


@pytest.fixture
def url(postgres_server: PostgresServer) -> Iterator[str]:
    """A database with the awkward settings."""
    with postgres_server.database() as url, psycopg.connect(url, autocommit=True) as admin:
        for name, value in AWKWARD.items():
            admin.execute(
                SQL("alter database {} set {} = {}").format(Identifier(admin.info.dbname), Identifier(name), Literal(value))
            )
        yield url


def test_no_sql_folds_case_or_has_a_backslash() -> None:
    repaired = {"0018_counter_search_path", "0020_enqueue_function"}
    repaired |= {
        "0028_fleets",
        "0033_lasting_keys",
        "0038_owners",
        "0039_debounce_keys",
        "0041_sequences_and_limits",
    }  # their functions set standard_conforming_strings themselves
    scripts = {name: "\n".join(queries.statements(text)) for _, name, text in queries.migrations("postgres")}
    unsafe = re.compile(r"\\|\b(lower|upper|initcap)\(|\bilike\b|~\*", re.IGNORECASE)
    assert {name for name, text in {**queries.load("postgres"), **scripts}.items() if unsafe.search(text)} == repaired


@pytest.mark.parametrize("stopped_at", ["0000", "0017", "0019", "0025"])
def test_a_turkish_database_finishes_jobs_wherever_its_migrations_stopped(
    awkward_postgres_server: PostgresServer, stopped_at: str
) -> None:
    with awkward_postgres_server.schema() as url, Rota(url) as app:
        with awkward_postgres_server.connect() as admin:
            admin.execute("\n".join(text for name, text in app.schema() if name[:4] <= stopped_at).encode())
        job = app.task(lambda: None, name="nothing").enqueue()
        app.drain()
        assert job.refresh().status is State.SUCCEEDED
        for queue in ("b", "B", "a10", "a2"):
            app.pause(queue)
        assert [each.queue for each in app.store.pauses()] == ["B", "a10", "a2", "b"]


@pytest.mark.slow
def test_the_enqueue_function_ignores_the_settings_of_its_caller(url: str) -> None:
    with Rota(url) as app, psycopg.connect(url, autocommit=True) as connection:
        app.migrate()
        [[id]] = connection.execute("select public.rota_enqueue('t', delay => '180 days')::text").fetchall()
        job = app.get(id)
        assert (job.run_at - job.created_at).total_seconds() == 180 * 86_400


@pytest.mark.parametrize("encoding", ["LATIN5", "SQL_ASCII"])
@pytest.mark.slow(unless="SQL_ASCII")
def test_a_callers_connection_carries_any_text_and_keeps_its_encoding(url: str, encoding: str) -> None:
    with Rota(url) as app, psycopg.connect(url, client_encoding=encoding) as connection:
        echo = app.task(lambda text: None, name="echo")
        first = echo.using(connection=connection, key=TEXT).enqueue(TEXT)
        assert echo.using(connection=connection, key=TEXT).enqueue(TEXT).id == first.id
        assert connection.info.parameter_status("client_encoding") == encoding
        connection.commit()
        assert (first.refresh().key, json.dumps(TEXT, ensure_ascii=False) in first.row.args) == (TEXT, True)


@pytest.mark.slow
def test_async_and_sqlalchemy_connections_carry_any_text(url: str) -> None:
    async def enqueue() -> None:
        async with await psycopg.AsyncConnection.connect(url) as connection:
            await echo.using(connection=connection, key=f"{TEXT}1").aenqueue(TEXT)

    engine = sqlalchemy.create_engine(
        "postgresql+psycopg://", creator=lambda: psycopg.connect(url), poolclass=sqlalchemy.NullPool
    )
    with Rota(url) as app:
        echo = app.task(lambda text: None, name="echo")
        asyncio.run(enqueue())
        with engine.begin() as connection:
            echo.using(connection=connection, key=f"{TEXT}2").enqueue(TEXT)
        assert {job.key for job in app.jobs()} == {f"{TEXT}1", f"{TEXT}2"}


@pytest.mark.parametrize("pooler", [False, True])
@pytest.mark.slow(unless="True")
def test_floats_are_not_rounded(url: str, pooler: bool) -> None:
    with closing(open_store(f"{url}&options=-clock_timeout%3D1234", pooler=pooler)) as store:
        assert database_of(store).read("lock_wait_limit", {}) == [(1.234,)]


@pytest.mark.slow
def test_a_transfer_lock_keeps_its_backslashes(url: str, tmp_path: Path) -> None:
    with Rota(url) as app:
        app.send("x")
        move(url, f"sqlite:///{tmp_path}/a\\x9f.db")
        with pytest.raises(StoreSealed, match=r"a\\x9f\.db"):
            app.send("x")


@pytest.mark.slow
def test_a_full_notify_queue_is_reported_with_its_remedy() -> None:
    with closing(PostgresServer(max_notify_queue_pages="64")) as server:
        server.start()
        with Rota(server.url()) as app, server.connect() as listener, server.connect() as other:
            worker(app.store)
            other.execute("update rota_workers set asleep = true")
            listener.execute("listen news")
            listener.execute("begin")
            with pytest.raises(psycopg.errors.ProgramLimitExceeded):
                for _ in range(100):
                    other.execute("select pg_notify('news', repeat('x', 7900))")
            with pytest.raises(StoreUnavailable, match=r"NOTIFY queue .* is full .*end the session that ran LISTEN"):
                app.send("x")
            assert StoreWarning.NOTIFY_QUEUE in {problem.warning for problem in app.check()}


@pytest.mark.parametrize(
    ("rejection", "activity"),
    [
        ("FATAL:  sorry, too many clients already", Activity.UNKNOWN),
        ("ВАЖНО:  извините, уже слишком много клиентов", Activity.UNKNOWN),
        ("FATALT:  ledsen, för många klienter", Activity.UNKNOWN),
        ("致命错误:  对不起, 已经有太多的客户", Activity.UNKNOWN),
        ("Connection refused\n\tIs the server running on that host and accepting TCP/IP connections?", Activity.IDLE),
    ],
    ids=["en", "ru", "sv", "zh", "network"],
)
def test_a_rejected_probe_is_recognized_in_any_language(
    monkeypatch: pytest.MonkeyPatch, rejection: str, activity: Activity
) -> None:
    rejections: list[str] = []

    def reject(*_: object, **__: object) -> None:
        rejections.append(rejection)
        raise psycopg.OperationalError(f'connection failed: connection to server at "db", port 5432 failed: {rejection}')

    monkeypatch.setattr(Connection, "connect", reject)
    assert Backend(conninfo="", settings={}, timeout=1).activity() is activity
    assert rejections
