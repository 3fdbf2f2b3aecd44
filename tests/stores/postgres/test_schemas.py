"""Postgres schemas: unusual names, restricted roles, concurrent or manual creation, and versions that are too new."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from urllib.parse import quote, urlencode

import psycopg
import pytest

from rota import Rota
from rota.errors import SchemaMismatch
from rota.model import ClaimRequest, Completion, Succeeded
from rota.stores import open_store
from rota.stores.base import Store
from rota.stores.sql import queries
from support.postgres_helpers import connection_of, database_of, job, worker
from support.postgres_servers import PostgresServer


@pytest.fixture
def store_url(postgres_server: PostgresServer) -> Iterator[str]:
    """A schema of the test's own, whose tables do not exist yet."""
    with postgres_server.schema() as url:
        yield url


@pytest.mark.parametrize("name", [':now a%b "c";\nd $1::text %s %(x)s a\\b', "rota_jobs", "select", "\u00e9" * 31])
@pytest.mark.slow(unless="now")
def test_a_schema_can_have_any_name(postgres_server: PostgresServer, name: str) -> None:
    with psycopg.connect(postgres_server.url()) as own, Rota(postgres_server.url(), schema=name) as app:
        app.migrate()
        app.named("x").using(key="k", connection=own).enqueue()
        app.named("x").using(connection=own).enqueue_many([()] * 2)
        own.commit()
        assert len(app.named("x").enqueue_many([()] * 300)) == 300
        assert sum(count.jobs for count in app.store.counts()) == 303
        own.execute(psycopg.sql.SQL("drop schema {} cascade").format(psycopg.sql.Identifier(name)))
        own.commit()


@pytest.mark.slow
def test_the_store_works_without_a_search_path_and_without_rights_on_public(postgres_server: PostgresServer) -> None:
    with postgres_server.database() as url:
        with psycopg.connect(url, autocommit=True) as admin:
            admin.execute("revoke all on schema public from public")
        store = open_store(f"{url}&{urlencode({'options': '-c search_path=', 'schema': 'My-Jobs'}, quote_via=quote)}")
        [added] = store.insert([job()])
        assert [claimed.id for claimed in store.claim(ClaimRequest(worker(store), ("q",), 1))] == [added.id]
        store.close()


@pytest.mark.slow
def test_a_role_with_only_row_privileges_runs_jobs_once_the_tables_exist(postgres_server: PostgresServer) -> None:
    with postgres_server.database() as url:
        owner = open_store(url, schema="jobs")
        owner.open()
        owner.close()
        with psycopg.connect(url, autocommit=True) as admin:
            admin.execute("drop role if exists plain")
            admin.execute("create role plain login")
            admin.execute("grant usage on schema jobs to plain")
            admin.execute("grant select, insert, update, delete on all tables in schema jobs to plain")
        plain = open_store(url.replace("postgres@", "plain@"), schema="jobs")
        me = worker(plain)
        plain.insert([job() for _ in range(300)])
        claimed = plain.claim(ClaimRequest(me, ("q",), 100))
        assert len(plain.finish(me, [Completion(each.id, each.claim, Succeeded()) for each in claimed]).counted) == 100
        plain.close()
        fresh = open_store(url.replace("postgres@", "plain@"), schema="other")
        with pytest.raises(SchemaMismatch, match="tables do not exist: run `rota migrate` as a user who may"):
            fresh.open()
        fresh.close()
        with psycopg.connect(url, autocommit=True) as admin:
            admin.execute("drop owned by plain")
            admin.execute("drop role plain")


def test_tables_of_a_newer_rota_are_refused(store_url: str, store: Store) -> None:
    database = database_of(store)
    connection_of(store).execute(f"insert into {database._queries.table('rota_migrations')} values (999, 'later', 1, 999)")
    other = open_store(store_url)
    with pytest.raises(SchemaMismatch, match="version 999"):
        other.open()
    other.close()


@pytest.mark.slow
def test_only_one_of_many_concurrent_migrations_creates_the_tables(store_url: str) -> None:
    barrier = threading.Barrier(8)
    stores = [open_store(store_url) for _ in range(8)]
    ran: list[list[str]] = []

    def make(store: Store) -> None:
        barrier.wait()
        ran.append(store.migrate())

    threads = [threading.Thread(target=make, args=(store,)) for store in stores]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    for store in stores:
        store.close()
    assert sorted(ran) == [[]] * 7 + [[name for _, name, _ in queries.migrations("postgres")]]


@pytest.mark.slow
def test_the_printed_schema_leaves_no_migration_pending(postgres_server: PostgresServer) -> None:
    with postgres_server.database() as url, psycopg.connect(url, autocommit=True) as admin:
        store = open_store(url, schema="My-Jobs")
        for _name, text in store.schema():
            admin.execute(text.encode())
        assert store.migrate() == []
        store.insert([job()])
        assert store.queues() == [job().queue]
        store.close()


def test_checking_whether_the_tables_exist_does_not_create_them(postgres_server: PostgresServer) -> None:
    with postgres_server.database() as url:
        store = open_store(url)
        assert not store.exists()
        assert not store.exists()
        store.open()
        assert store.exists()
        store.close()


@pytest.mark.slow
def test_jobs_finish_and_are_counted_in_a_schema_that_was_renamed(postgres_server: PostgresServer) -> None:
    with postgres_server.database() as url:
        with Rota(url, schema="before") as app:
            app.send("t")
        with psycopg.connect(url) as admin:
            admin.execute('alter schema before rename to "After it"')
        with Rota(url, schema="After it") as app:
            app.task(name="t")(lambda: None)
            app.drain()
            assert [(count.state, count.jobs) for count in app.stats().counts] == [("succeeded", 1)]


def test_row_level_security_that_hides_the_rows_is_named(postgres_server: PostgresServer) -> None:
    with postgres_server.database() as url, psycopg.connect(url, autocommit=True) as admin:
        with Rota(url) as owner:
            owner.store.open()
        admin.execute("create role screened login in role pg_read_all_data, pg_write_all_data")
        admin.execute("alter table rota_migrations enable row level security")
        with Rota(url.replace("postgres@", "screened@")) as app:
            with pytest.raises(SchemaMismatch, match="row-level security hides"):
                app.store.open()
            admin.execute("create policy everything on rota_migrations using (true)")
            app.store.open()
        admin.execute("drop role screened")
