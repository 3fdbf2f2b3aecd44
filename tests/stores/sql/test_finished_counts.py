"""The triggers that count finished jobs stay right whoever writes to the table."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import psycopg
import pytest

from rota import Rota
from rota.admin import finished_counts
from support.postgres_servers import PostgresServer
from support.stores import fresh_database

pytestmark = pytest.mark.slow

Execute = Callable[[str], object]


def insert(id: str, task: str = "a") -> str:
    """Return SQL that adds a succeeded job as any version does. `id` is SQL."""
    return (
        "insert into rota_history (id, task, queue, state, priority, due, created_at, claim, excused, max_attempts, args, "
        f"key_waiting, finished_at) values ({id}, '{task}', 'default', 'succeeded', 0, 1, 1, 1, 0, 5, '{{}}', false, 2)"
    )


def job_id(number: int) -> str:
    return f"'00000000-0000-7000-8000-{number:012}'"


def counted(app: Rota) -> dict[str, int]:
    return {count.task: count.jobs for count in finished_counts(app.store)}


@pytest.fixture(params=["sqlite", "postgres"])
def database(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[tuple[Rota, Execute]]:
    with fresh_database(request.param, request, tmp_path) as url, Rota(url) as app:
        if request.param == "sqlite":
            with closing(sqlite3.connect(url.removeprefix("sqlite:///"), isolation_level=None)) as file:
                yield app, file.executescript
        else:
            with psycopg.connect(url, autocommit=True) as connection:
                yield app, lambda text: connection.execute(text.encode())


@pytest.fixture
def postgres(postgres_server: PostgresServer) -> Iterator[tuple[Rota, psycopg.Connection]]:
    with postgres_server.database() as url, Rota(url) as app, psycopg.connect(url, autocommit=True) as connection:
        app.migrate()
        yield app, connection


def test_the_migration_counts_existing_jobs_and_later_writes_of_any_client(database: tuple[Rota, Execute]) -> None:
    app, execute = database
    execute("\n".join(text for name, text in app.schema() if name < "0012"))
    execute(f"{insert(job_id(1))}; {insert(job_id(2))}")
    assert counted(app) == {"a": 2}
    execute(insert(job_id(3), "b"))
    execute(f"update rota_history set task = 'c' where id = {job_id(1)}")
    execute(f"delete from rota_history where id = {job_id(2)}")
    assert counted(app) == {"b": 1, "c": 1}


def test_emptying_all_tables_in_any_order_leaves_the_counts_right(database: tuple[Rota, Execute]) -> None:
    app, execute = database
    app.migrate()
    execute(f"{insert(job_id(1))}; delete from rota_finished_counts; delete from rota_history; {insert(job_id(2))}")
    assert counted(app) == {"a": 1}


def test_truncating_resets_the_counts(postgres: tuple[Rota, psycopg.Connection]) -> None:
    app, connection = postgres
    connection.execute(f"{insert(job_id(1))}; truncate rota_history; {insert(job_id(2), 'b')}".encode())
    assert counted(app) == {"b": 1}


def test_writers_merge_the_rows_without_waiting_for_an_open_transaction(postgres: tuple[Rota, psycopg.Connection]) -> None:
    app, connection = postgres
    many = f"do $$ begin for n in 1..10000 loop {insert('gen_random_uuid()')}; end loop; end $$".encode()
    connection.execute(insert(job_id(1)).encode())
    connection.execute("set lock_timeout = '2s'")
    with psycopg.connect(app.url) as other:
        other.execute(insert(job_id(2)).encode())
        other.execute("select from rota_finished_counts for update")  # as its merge would
        connection.execute(many)
        other.rollback()
    assert counted(app) == {"a": 10_001}
    assert connection.execute("select count(*) < 10000 from rota_finished_counts").fetchone() == (True,)


def test_a_role_without_rights_on_the_counters_writes_and_counts(postgres: tuple[Rota, psycopg.Connection]) -> None:
    app, connection = postgres
    connection.execute("create role earlier_grants; grant all on all tables in schema public to earlier_grants")
    try:
        connection.execute("revoke all on rota_finished_counts from earlier_grants; set role earlier_grants")
        connection.execute(insert(job_id(1)).encode())
        with Rota(f"{app.url}{'&' if '?' in app.url else '?'}options=-crole%3Dearlier_grants") as limited:
            assert counted(limited) == counted(app) == {"a": 1}
    finally:
        connection.execute("reset role; drop owned by earlier_grants; drop role earlier_grants")


@pytest.mark.parametrize(
    "restore",
    [
        pytest.param("update rota_finished_counts set jobs = 2 * jobs", id="counters loaded on top of the triggers' work"),
        pytest.param("delete from rota_finished_counts", id="jobs loaded without triggers"),
        pytest.param("insert into rota_finished_counts values ('default', 'gone', 'failed', 3, 1)", id="counters without jobs"),
    ],
)
def test_migrate_corrects_the_counts(database: tuple[Rota, Execute], restore: str, caplog: pytest.LogCaptureFixture) -> None:
    app, execute = database
    app.migrate()
    execute(f"{insert(job_id(1))}; {insert(job_id(2))}; {insert(job_id(3), 'b')}; {restore}")
    assert app.migrate() == app.migrate() == []
    assert counted(app) == {"a": 2, "b": 1}
    assert caplog.text.count("corrected the counts") == 1
    execute(f"delete from rota_history where id = {job_id(1)}")
    assert counted(app) == {"a": 1, "b": 1}


def test_a_recount_does_not_wait_for_a_job_that_is_finishing(postgres: tuple[Rota, psycopg.Connection]) -> None:
    app, connection = postgres
    connection.execute(f"set session_replication_role = replica; {insert(job_id(1))}".encode())
    with psycopg.connect(app.url) as other:
        other.execute(insert(job_id(2)).encode())
        app.migrate()
    assert counted(app) == {"a": 2}


def test_a_user_who_may_not_correct_the_counts_still_migrates(
    postgres: tuple[Rota, psycopg.Connection], caplog: pytest.LogCaptureFixture
) -> None:
    app, connection = postgres
    connection.execute(f"{insert(job_id(1))}; delete from rota_finished_counts".encode())
    with Rota(f"{app.url}{'&' if '?' in app.url else '?'}options=-cdefault_transaction_read_only%3Don") as reader:
        assert reader.migrate() == []
    assert "could not be verified or corrected" in caplog.text


def test_the_trigger_uses_no_function_of_the_tables_schema(postgres: tuple[Rota, psycopg.Connection]) -> None:
    app, connection = postgres
    connection.execute(
        "create function public.less(float8, numeric) returns boolean language plpgsql as 'begin raise ''called''; end';"
        "create operator public.< (leftarg = float8, rightarg = numeric, function = public.less)"
    )
    connection.execute(f"{insert(job_id(1))}; {insert(job_id(2))}; delete from rota_history where id = {job_id(1)}".encode())
    assert counted(app) == {"a": 1}


@pytest.mark.parametrize("table", ["other.rota_history", "public.archive"])
def test_the_trigger_function_serves_no_other_table(postgres: tuple[Rota, psycopg.Connection], table: str) -> None:
    _, connection = postgres
    connection.execute(
        "create schema other; create table other.rota_finished_counts (like rota_finished_counts);"
        f"create table {table} (like rota_history);"
        f"create trigger counts after truncate on {table} execute function rota_count_finished()".encode()
    )
    with pytest.raises(psycopg.errors.RaiseException, match="in its own schema"):
        connection.execute(f"truncate {table}".encode())


def test_an_ordered_job_is_counted_once_on_postgres(postgres_server: PostgresServer) -> None:
    """An update of its finished row would subtract and add it again, which costs as much as finishing it."""
    with postgres_server.database(tables=True) as url, Rota(url) as app, psycopg.connect(url) as connection:
        job = app.task(lambda: None, name="a").using(sequence="s").enqueue()
        app.run_one()
        assert job.refresh().row.sequence == "s"
        assert connection.execute("select jobs from rota_finished_counts").fetchall() == [(1,)]
