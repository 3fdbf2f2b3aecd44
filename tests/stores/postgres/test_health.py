"""Postgres's grants to a web API, and the warnings about grants, encodings and durability."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from contextlib import closing
from typing import cast

import psycopg
import pytest

from rota import Rota, StoreError
from rota.model import StoreWarning
from rota.stores import open_store
from rota.stores.sql import queries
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
            admin.execute("create role service_role")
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


def grant_like_supabase(admin: Admin) -> None:
    for kind in ("tables", "functions", "sequences"):
        admin.execute(f"alter default privileges grant all on {kind} to anon, authenticated, service_role".encode())


def rights(admin: Admin) -> dict[str, set[str]]:
    """Return the names of the users' tables and functions on which each role has been granted a right."""
    query = """
        select grantee::regrole::text, array_agg(name::text)
        from (select oid, relname, relacl from pg_class union all select oid, proname, proacl from pg_proc)
             as objects (oid, name, acl), aclexplode(acl)
        where oid >= 16384 group by grantee"""
    return defaultdict(set, {str(role): set(cast("list[str]", names)) for role, names in admin.execute(query)})


def run_printed_migrations(admin: Admin, url: str, before: str = "9999") -> None:
    with Rota(url) as app:
        admin.execute("\n".join(text for name, text in app.schema() if name < before).encode())


@pytest.mark.parametrize("way", ["new", "printed", "upgraded", "restored"])
def test_the_web_api_loses_its_rights_on_rotas_tables_and_other_roles_keep_theirs(url: str, admin: Admin, way: str) -> None:
    grant_like_supabase(admin)
    admin.execute("create table rota_shifts (id int)")
    if way != "new":
        run_printed_migrations(admin, url, before="0044" if way == "upgraded" else "9999")
    if way == "restored":
        admin.execute("drop table rota_logs")
    with closing(open_store(url, schema="$web_api$ it's" if way == "new" else "public")) as store:
        if way != "printed":
            store.migrate()
        if way == "new":
            store.key_values()
    found = rights(admin)
    assert found["anon"] == found["authenticated"] == {"rota_shifts"}
    assert {"rota_jobs", "rota_logs", "rota_enqueue"} <= found["service_role"]


def test_a_later_migration_closes_its_own_table_and_keeps_a_deliberate_grant(
    url: str, admin: Admin, monkeypatch: pytest.MonkeyPatch
) -> None:
    grant_like_supabase(admin)
    run_printed_migrations(admin, url)
    admin.execute("grant insert on rota_jobs to authenticated; grant execute on function rota_enqueue to authenticated")
    with closing(open_store(url)) as store:
        store.key_values()
    assert rights(admin)["authenticated"] == {"rota_jobs", "rota_enqueue"}
    later = (99, "0099_later", "-- Older processes go on.\ncreate table rota_later (id integer);\n")
    scripts = (*queries.migrations("postgres"), later)
    monkeypatch.setattr(queries, "migrations", lambda dialect: scripts)
    with Rota(url) as app:
        assert app.migrate() == ["0099_later"]
    found = rights(admin)
    assert found["authenticated"] == {"rota_jobs"}
    assert "rota_later" in found["service_role"]


def test_a_role_that_cannot_revoke_the_web_apis_rights_does_not_record_the_migration(url: str, admin: Admin) -> None:
    grant_like_supabase(admin)
    run_printed_migrations(admin, url, before="0044")
    with (
        Rota(f"{url}{'&' if '?' in url else '?'}options=-crole%3Dservice_role") as app,
        pytest.raises(StoreError, match="owns"),
    ):
        app.migrate()
    assert admin.execute("select max(version) from rota_migrations").fetchall() == [(43,)]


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
