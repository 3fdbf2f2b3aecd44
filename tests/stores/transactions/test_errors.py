"""Unusable connections are refused with a clear error, and errors in the caller's own code propagate unchanged."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import psycopg
import pytest
from sqlalchemy.orm import Session, declarative_base

from rota import ConfigError, NotSupported, Rota, State
from stores.transactions.conftest import Shop
from stores.transactions.drivers import POSTGRES, an_engine, driven, path_of


@pytest.mark.parametrize(
    "what", ["sqlite:///jobs.db", 7, object(), sqlite3, sqlite3.Connection], ids=("url", "number", "object", "module", "class")
)
def test_an_unsupported_connection_is_refused_by_using_and_within(what: Any) -> None:
    with Rota("memory://") as app:
        with pytest.raises(ConfigError, match=r"connection=.* is not a supported connection: Rota supports psycopg, asyncpg"):
            app.named("t").using(connection=what)
        with pytest.raises(ConfigError, match="is not a supported connection"):
            app.within(what)


def test_a_cursor_or_an_engine_is_refused_as_a_connection(postgres_shop: Shop) -> None:
    with psycopg.connect(postgres_shop.url) as connection, an_engine(postgres_shop.url) as engine:
        for what in (connection.cursor(), engine):
            with pytest.raises(ConfigError, match="is not a supported connection"):
                postgres_shop.app.within(what)


def test_the_memory_store_refuses_the_callers_connection() -> None:
    with Rota("memory://") as app, closing(sqlite3.connect(":memory:")) as connection:
        with pytest.raises(NotSupported, match="memory:// cannot be reached through your connection"):
            app.named("t").using(connection=connection).enqueue()
        assert app.jobs() == []


def test_a_connection_of_another_kind_of_database_is_refused(postgres_shop: Shop, sqlite_shop: Shop) -> None:
    with (
        psycopg.connect(postgres_shop.url) as connection,
        pytest.raises(
            ConfigError, match=r"a psycopg connection is connected to Postgres, but the store is in SQLite at .*shop\.db"
        ),
    ):
        sqlite_shop.send_receipt.using(connection=connection).enqueue(1)
    refused = pytest.raises(ConfigError, match="a sqlite3 connection is connected to SQLite, but the store is in Postgres at ")
    with closing(sqlite3.connect(path_of(sqlite_shop.url))) as other, refused:
        postgres_shop.send_receipt.using(connection=other).enqueue(1)


def test_a_connection_to_an_in_memory_database_is_refused_for_a_store_in_a_file(sqlite_shop: Shop) -> None:
    with closing(sqlite3.connect(":memory:")) as connection:
        with pytest.raises(
            ConfigError, match=r"leads to a SQLite database in memory, but the store is in the SQLite file .*shop\.db"
        ):
            sqlite_shop.send_receipt.using(connection=connection).enqueue(1)
        assert not connection.in_transaction


def test_a_connection_through_a_symlink_to_the_stores_file_is_accepted(sqlite_shop: Shop, tmp_path: Path) -> None:
    (tmp_path / "alias").symlink_to(tmp_path, target_is_directory=True)
    with closing(sqlite3.connect(tmp_path / "alias" / "shop.db")) as connection, connection:
        sqlite_shop.send_receipt.using(connection=connection).enqueue(1)
    assert sqlite_shop.found() == ([], [1])


def test_a_session_with_a_bind_for_each_class_gets_the_remedy(sqlite_shop: Shop) -> None:
    base: Any = declarative_base()
    with an_engine(sqlite_shop.url) as engine, Session(binds={base: engine}) as session:
        with pytest.raises(ConfigError, match=r"use its connection to the store's database, session\.connection\("):
            sqlite_shop.send_receipt.using(connection=session).enqueue(1)
        with session.begin():
            connection = session.connection(bind_arguments={"bind": engine})
            sqlite_shop.send_receipt.using(connection=connection).enqueue(1)
    assert sqlite_shop.found() == ([], [1])


def test_eager_mode_validates_the_connection_and_runs_the_task_function_at_once() -> None:
    ran = []
    app = Rota(eager=True)

    @app.task
    def note(number: int) -> None:
        ran.append(number)

    with closing(sqlite3.connect(":memory:")) as connection:
        assert note.using(connection=connection).enqueue(1).status is State.SUCCEEDED
        with app.within(connection):
            note.enqueue_many([(2,), (3,)])
        assert ran == [1, 2, 3]
        assert not connection.in_transaction
        waiting = note.using(connection=connection).aenqueue(4)
        with pytest.raises(ConfigError, match="use enqueue instead of aenqueue"):
            waiting.send(None)
    with pytest.raises(ConfigError, match="is not a supported connection"):
        note.using(connection=7)  # type: ignore[arg-type]
    assert ran == [1, 2, 3]


@pytest.mark.parametrize("name", ["psycopg", "asyncpg"])
@pytest.mark.parametrize(
    "error", [FileNotFoundError("orders.csv"), psycopg.OperationalError("elsewhere")], ids=("file", "driver")
)
@pytest.mark.slow(unless="file-asyncpg")
def test_an_error_in_the_generator_of_enqueue_many_propagates_unchanged(
    name: str, error: Exception, postgres_shop: Shop
) -> None:
    opener, blocking_one = POSTGRES[name]

    def calls(many: int) -> Iterator[tuple[int]]:
        yield from ((number,) for number in range(many))
        raise error

    async def use() -> None:
        async with opener(postgres_shop.url) as own, own.transaction():
            for many in (1, 4_500):
                with pytest.raises(type(error)) as caught:
                    await own.enqueue_many(postgres_shop.send_receipt.using(connection=own.connection), calls(many))
                assert caught.value is error
            await own.enqueue(postgres_shop.send_receipt.using(connection=own.connection), 7)

    driven(use(), blocking_one)
    assert postgres_shop.found() == ([], [7])
