"""Driver errors on the caller's connection are translated into Rota's errors."""

from __future__ import annotations

import asyncio
import sqlite3
import threading
from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING

import asyncpg
import psycopg
import pytest
import sqlalchemy
from psycopg.sql import SQL, Identifier

from rota import Rota, StoreError, StoreUnavailable
from rota.errors import StoreSealed
from rota.stores.postgres.dialect import PostgresDialect
from rota.stores.postgres.queries import QueryCatalog
from stores.transactions.conftest import SCHEMA, Shop
from stores.transactions.drivers import POSTGRES, Undone, asyncpg_place, driven, path_of
from support.stores import MAIN_DRIVERS

pytestmark = MAIN_DRIVERS

if TYPE_CHECKING:
    from support.postgres_servers import PostgresServer


def test_a_sqlite_file_locked_by_another_transaction_is_reported(sqlite_shop: Shop) -> None:
    path = path_of(sqlite_shop.url)
    with closing(sqlite3.connect(path, timeout=0.05)) as connection, closing(sqlite3.connect(path)) as other:
        other.execute("begin immediate")
        with pytest.raises(
            StoreUnavailable, match=r"shop\.db is locked by another transaction, for longer than your connection's"
        ):
            sqlite_shop.send_receipt.using(connection=connection).enqueue(1)
        other.rollback()
        sqlite_shop.send_receipt.using(connection=connection).enqueue(2)
        connection.commit()
    assert sqlite_shop.found() == ([], [2])


def test_a_stale_sqlite_snapshot_is_reported_with_its_remedy(sqlite_shop: Shop) -> None:
    with closing(sqlite3.connect(path_of(sqlite_shop.url), isolation_level=None)) as connection:
        connection.execute("begin")
        connection.execute("select * from orders").fetchall()
        sqlite_shop.send_receipt.enqueue(1)
        with pytest.raises(StoreUnavailable, match=r"has changed since your transaction first read it.*`begin immediate`"):
            sqlite_shop.send_receipt.using(connection=connection).enqueue(2)
        connection.execute("rollback")
    assert sqlite_shop.found() == ([], [1])


def test_a_sqlite3_connection_that_is_closed_read_only_or_of_another_thread_is_reported(sqlite_shop: Shop) -> None:
    path = path_of(sqlite_shop.url)
    task = sqlite_shop.send_receipt
    messages: list[str] = []

    def enqueue(connection: sqlite3.Connection) -> None:
        with pytest.raises(StoreUnavailable) as refused:
            task.using(connection=connection).enqueue(1)
        messages.append(str(refused.value).partition(f"your connection to the SQLite file {path} ")[2])

    with closing(sqlite3.connect(path)) as connection:
        thread = threading.Thread(target=enqueue, args=(connection,))
        thread.start()
        thread.join()
        connection.execute("pragma query_only = 1")
        enqueue(connection)
    enqueue(connection)
    with closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as connection:
        enqueue(connection)
    assert [line.partition(" (")[0] for line in messages] == [
        "does not work",
        "is read-only",
        "does not work",
        "is read-only",
    ]
    assert sqlite_shop.found() == ([], [])


def test_a_migration_blocked_by_the_callers_transaction_is_reported_with_its_remedy(tmp_path: Path) -> None:
    path = tmp_path / "shop.db"
    with closing(sqlite3.connect(path)) as connection, Rota(f"sqlite:///{path}") as app:
        connection.execute("create table orders (number integer)")
        connection.execute("insert into orders values (1)")
        with pytest.raises(
            StoreUnavailable, match=r"inside a transaction of your own, .*, call app\.migrate\(\) before it begins"
        ):
            app.named("t").using(connection=connection, queue="q").enqueue()
        connection.commit()
        with connection:
            app.named("t").using(connection=connection).enqueue()
        assert len(app.jobs()) == 1


def test_an_already_failed_transaction_is_reported_with_its_remedy(postgres_shop: Shop) -> None:
    with psycopg.connect(postgres_shop.url) as connection:
        postgres_shop.send_receipt.using(connection=connection).enqueue(1)
        with pytest.raises(psycopg.errors.UndefinedTable):
            connection.execute("select * from nowhere")
        with pytest.raises(StoreError, match=r"your transaction has already failed, .*: roll it back first") as raised:
            postgres_shop.send_receipt.using(connection=connection).enqueue(2)
        assert isinstance(raised.value.__cause__, psycopg.errors.InFailedSqlTransaction)
        connection.rollback()
        postgres_shop.send_receipt.using(connection=connection).enqueue(3)
    assert postgres_shop.found() == ([], [3])


def test_a_read_only_transaction_is_reported_with_its_remedy(postgres_shop: Shop) -> None:
    with psycopg.connect(postgres_shop.url) as connection:
        connection.read_only = True
        with pytest.raises(StoreUnavailable, match=r"your transaction is read-only .*: use a read-write"):
            postgres_shop.send_receipt.using(connection=connection).enqueue(1)
        connection.rollback()


def test_a_serialization_conflict_is_reported_with_its_remedy(postgres_shop: Shop) -> None:
    job = postgres_shop.send_receipt.using(key="k").enqueue(1)
    with psycopg.connect(postgres_shop.url) as connection:
        connection.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
        connection.execute("select 1")
        job.cancel()
        other = postgres_shop.send_receipt.using(key="k").enqueue(2)
        with pytest.raises(StoreUnavailable, match=r"your transaction is in conflict with another .*: roll it back and run it"):
            postgres_shop.send_receipt.using(connection=connection, key="k").enqueue(3)
        connection.rollback()
        assert postgres_shop.send_receipt.using(connection=connection, key="k").enqueue(3) == other


@pytest.mark.parametrize("name", POSTGRES)
@pytest.mark.slow(unless="^(psycopg|asyncpg)$|Django")
def test_every_driver_reports_an_already_failed_transaction(name: str, postgres_shop: Shop) -> None:
    opener, blocking = POSTGRES[name]

    async def main() -> None:
        async with opener(postgres_shop.url) as own:
            with pytest.raises(Undone):
                async with own.transaction():
                    await own.enqueue(postgres_shop.send_receipt.using(connection=own.connection), 1)
                    with pytest.raises(Exception, match="nowhere"):
                        await own.run("select * from nowhere")
                    with pytest.raises(StoreError, match="your transaction has already failed") as raised:
                        await own.enqueue(postgres_shop.send_receipt.using(connection=own.connection), 2)
                    assert raised.value.__cause__ is not None
                    raise Undone

    driven(main(), blocking)
    assert postgres_shop.found() == ([], [])


def test_discarded_prepared_statements_are_reported_with_their_remedy(postgres_shop: Shop) -> None:
    """What helps lies with the caller's connection, not with the store's."""

    async def main() -> None:
        connection = await asyncpg.connect(**asyncpg_place(postgres_shop.url))
        enqueue = postgres_shop.send_receipt.using(connection=connection).aenqueue
        await enqueue(1)
        await connection.execute("discard all")
        with pytest.raises(StoreError, match="disable prepared statements with statement_cache_size=0 for asyncpg"):
            await enqueue(2)
        await connection.close()

    asyncio.run(main())
    assert postgres_shop.found() == ([], [1])


@pytest.mark.parametrize("name", ["psycopg", "psycopg, async", "asyncpg"])
def test_a_closed_connection_is_reported(name: str, postgres_shop: Shop) -> None:
    opener, blocking = POSTGRES[name]

    async def main() -> None:
        async with opener(postgres_shop.url) as own:
            pass
        with pytest.raises(StoreUnavailable, match=r"your connection to Postgres does not work .*closed"):
            await own.enqueue(postgres_shop.send_receipt.using(connection=own.connection), 1)

    driven(main(), blocking)


def test_a_role_with_privileges_enqueues_and_one_without_gets_an_error(
    postgres_shop: Shop, postgres_server: PostgresServer
) -> None:
    """Neither has a right to the schema public, and nothing is looked for there."""
    database = asyncpg_place(postgres_shop.url)["database"]
    schema = Identifier(SCHEMA)
    with postgres_server.connect(database) as admin:
        admin.execute("create role clerk login; create role stranger login; revoke all on schema public from public")
        admin.execute(
            SQL("grant usage on schema {0} to clerk; grant select, insert on all tables in schema {0} to clerk").format(schema)
        )
        try:
            with psycopg.connect(postgres_shop.url, user="clerk") as connection:
                task = postgres_shop.send_receipt.using(connection=connection)
                task.using(key="k").enqueue(1)
                assert task.using(key="k").enqueue(2).existed
                task.enqueue_many([(3,), (4,)])
            refused = pytest.raises(StoreError, match="lacks a privilege")
            with psycopg.connect(postgres_shop.url, user="stranger") as connection, refused:
                postgres_shop.send_receipt.using(connection=connection).enqueue(5)
        finally:
            admin.execute("grant usage on schema public to public; drop owned by clerk cascade; drop role clerk, stranger")
    assert postgres_shop.found() == ([], [1, 3, 4])


class Adapted(Exception):
    """asyncpg's error as SQLAlchemy 2.0 raises it, from the first."""

    sqlstate = "P0001"


@pytest.mark.parametrize(
    ("words", "sealed"),
    [
        ("SEALED FOR GOOD: the jobs are elsewhere", True),
        ("no stock of SEALED FOR GOOD: cans", False),
        ("<class 'SEALED FOR GOOD'>: SEALED FOR GOOD: cans", False),
    ],
)
def test_a_transfer_lock_is_recognised_in_a_wrapped_driver_error(words: str, sealed: bool) -> None:
    first = asyncpg.exceptions.RaiseError(words)
    adapted = Adapted(f"{type(first)}: {first}")
    adapted.__cause__ = first
    dialect = PostgresDialect(QueryCatalog("public"), "here", lambda query, params: [])
    translated = dialect.meaning(sqlalchemy.exc.DBAPIError("insert", {}, adapted))
    assert isinstance(translated, StoreSealed) is sealed
    assert str(translated) == ("the jobs are elsewhere" if sealed else f"Postgres at here refused a change: {words}")
