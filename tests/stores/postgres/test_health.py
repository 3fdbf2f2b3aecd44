"""Postgres warnings about grants, encodings and durability, each under its own name."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing

import psycopg
import pytest

from rota import Rota
from rota.model import StoreWarning
from rota.stores import open_store
from support.capabilities import small_disk
from support.postgres_servers import PostgresServer

Admin = psycopg.Connection[tuple[object, ...]]


@pytest.fixture(scope="module")
def postgres() -> Iterator[PostgresServer]:
    """A server of this module's own, since roles are shared by all databases."""
    with closing(PostgresServer(fsync="off")) as server:
        server.start()
        with server.connect() as admin:
            admin.execute("create role anon; create role authenticated; create role readers; grant readers to anon")
        yield server


@pytest.fixture
def url(postgres: PostgresServer) -> Iterator[str]:
    with postgres.database() as url:
        yield url


@pytest.fixture
def admin(url: str) -> Iterator[Admin]:
    with psycopg.connect(url, autocommit=True) as connection:
        yield connection


def warnings(url: str, **options: object) -> dict[StoreWarning, str]:
    with closing(open_store(url, **options)) as store:
        health = store.health()
    return {health.names[text]: text for text in health.warnings}


@pytest.mark.slow
def test_supabases_default_grants_are_reported_and_another_schema_avoids_them(url: str, admin: Admin) -> None:
    admin.execute("alter default privileges in schema public grant all on tables to anon, authenticated")
    text = warnings(url)[StoreWarning.PUBLIC_ACCESS]
    assert "rights to anon and authenticated" in text
    assert "?schema=rota" in text
    assert StoreWarning.PUBLIC_ACCESS not in warnings(url, schema="rota")


@pytest.mark.parametrize(
    ("grant", "reported"),
    [
        ("select on rota_jobs to public", "PUBLIC (rota_jobs)"),
        ("insert on rota_jobs to anon", "anon (rota_jobs)"),
        ("truncate on rota_history to anon", "anon (rota_history)"),
        ("select (task) on rota_jobs to anon", "anon (rota_jobs)"),
        ("select on rota_workers to readers", "anon (rota_workers)"),
    ],
)
def test_any_right_is_reported_until_it_is_revoked(url: str, admin: Admin, grant: str, reported: str) -> None:
    assert StoreWarning.PUBLIC_ACCESS not in warnings(url)
    admin.execute(f"grant {grant}".encode())
    assert f"rights to {reported}" in warnings(url)[StoreWarning.PUBLIC_ACCESS]
    admin.execute(f"revoke {grant.replace(' to ', ' from ')}".encode())
    assert StoreWarning.PUBLIC_ACCESS not in warnings(url)


def test_rights_on_the_applications_tables_are_not_reported(url: str, admin: Admin) -> None:
    admin.execute("create table rota_shifts (id int); grant all on rota_shifts to public")
    assert StoreWarning.PUBLIC_ACCESS not in warnings(url)


@pytest.mark.parametrize(("encoding", "reported"), [("LATIN1", True), ("WIN1252", True), ("UTF8", False), ("SQL_ASCII", False)])
def test_an_encoding_that_cannot_store_all_text_is_reported(postgres: PostgresServer, encoding: str, reported: bool) -> None:
    with postgres.connect() as admin:
        admin.execute(f"create database \"{encoding}\" encoding '{encoding}' locale 'C' template template0".encode())
    text = warnings(postgres.url(encoding)).get(StoreWarning.ENCODING, "")
    assert (f"has the encoding {encoding}" in text) == reported


def test_fsync_and_synchronous_commit_have_separate_names(url: str, admin: Admin) -> None:
    admin.execute(f'alter database "{admin.info.dbname}" set synchronous_commit = on'.encode())
    assert set(warnings(url)) == {StoreWarning.FSYNC}
    admin.execute(f'alter database "{admin.info.dbname}" set synchronous_commit = off'.encode())
    assert set(warnings(url)) == {StoreWarning.FSYNC, StoreWarning.SYNCHRONOUS_COMMIT}


def test_check_names_a_full_disk(postgres: PostgresServer, url: str) -> None:
    folder = postgres.data / "base" / "pgsql_tmp"
    folder.mkdir(exist_ok=True)
    try:
        with small_disk(folder, 1) as mounted, Rota(url) as app:
            if not mounted:
                pytest.skip("this process may not mount a file system")
            assert "disk-full" not in [problem.name for problem in app.check()]
            (folder / "ballast").write_bytes(bytes(1 << 20))
            assert "disk-full" in [problem.name for problem in app.check()]
    finally:
        folder.rmdir()


def test_a_limit_on_temporary_files_is_no_full_disk(url: str) -> None:
    with Rota(f"{url}{'&' if '?' in url else '?'}options=-ctemp_file_limit%3D0") as app:
        assert "disk-full" not in [problem.name for problem in app.check()]
