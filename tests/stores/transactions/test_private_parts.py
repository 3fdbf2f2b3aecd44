"""A driver without a private part that Rota uses: a declared transaction is refused, and an enqueue still works."""

from __future__ import annotations

import asyncio
import re
import sqlite3
from contextlib import asynccontextmanager

import aiosqlite
import asyncpg
import psycopg
import pytest
from sqlalchemy import create_engine
from sqlalchemy.engine import RootTransaction
from sqlalchemy.ext.asyncio import create_async_engine
from sqlalchemy.orm import Session

from rota import ConfigError, Rota
from rota._introspection import class_swap
from support.renames import rename


@asynccontextmanager
async def with_psycopg(url):
    with psycopg.connect(url) as connection, connection.transaction():
        yield connection


@asynccontextmanager
async def with_async_psycopg(url):
    async with await psycopg.AsyncConnection.connect(url) as connection, connection.transaction():
        yield connection


@asynccontextmanager
async def with_asyncpg(url):
    async with asyncpg.create_pool(url, min_size=1) as pool, pool.acquire() as connection, connection.transaction():
        yield connection


@asynccontextmanager
async def with_aiosqlite(url):
    async with aiosqlite.connect(url.removeprefix("sqlite:///")) as connection:
        yield connection
        await connection.commit()


@asynccontextmanager
async def with_session(url):
    engine = create_engine(url)
    try:
        with Session(engine) as session, session.begin():
            yield session
    finally:
        engine.dispose()


@asynccontextmanager
async def with_async_engine(url):
    engine = create_async_engine(url.replace("sqlite", "sqlite+aiosqlite", 1))
    try:
        async with engine.begin() as connection:
            yield connection
    finally:
        await engine.dispose()


def renamed(name, *modules):
    return lambda patch: rename(patch, name, *modules)


def final(cls):
    """Make the class behave like a compiled one that cannot be extended."""
    subclass = class_swap._subclass

    def refuse(base, overrides):
        if base is cls:
            raise TypeError("not an acceptable base type")
        return subclass(base, overrides)

    return lambda patch: patch.setattr(class_swap, "_subclass", refuse)


NO_EXEC_COMMAND = renamed("_exec_command", "psycopg._connection_base", "psycopg.transaction")
CASES = {
    "psycopg": ("postgres", with_psycopg, NO_EXEC_COMMAND, "_exec_command"),
    "psycopg, async": ("postgres", with_async_psycopg, NO_EXEC_COMMAND, "_exec_command"),
    "psycopg, final": ("postgres", with_psycopg, final(psycopg.Connection), "subclass of Connection"),
    "asyncpg": ("postgres", with_asyncpg, renamed("_con", "asyncpg.pool", "asyncpg.connection"), "_con"),
    "asyncpg, final": ("postgres", with_asyncpg, final(asyncpg.Connection), "subclass of Connection"),
    "aiosqlite, final": ("sqlite", with_aiosqlite, final(aiosqlite.Connection), "subclass of Connection"),
    "SQLAlchemy": ("sqlite", with_session, renamed("_connections", "sqlalchemy.orm.session"), "_connections"),
    "SQLAlchemy, final": ("sqlite", with_session, final(RootTransaction), "subclass of RootTransaction"),
}


@pytest.mark.parametrize("case", CASES)
def test_only_a_declared_transaction_is_refused(case, request, monkeypatch):
    kind, opened, change, part = CASES[case]
    shop = request.getfixturevalue(f"{kind}_shop")
    change(monkeypatch)
    started = []

    async def enqueue():
        async with opened(shop.url) as connection:
            if isinstance(connection, psycopg.Connection | Session):
                shop.send_receipt.using(connection=connection).enqueue(1)
            else:
                await shop.send_receipt.using(connection=connection).aenqueue(1)

    with Rota("memory://") as app:

        @app.transaction
        async def db():
            async with opened(shop.url) as connection:
                yield connection

        @app.task(max_attempts=1)
        async def work():
            started.append(await db.aget())

        work.enqueue()
        app.drain()
        [job] = app.jobs()
        assert (job.status, started) == ("failed", [])
        assert re.search(rf"{case.partition(',')[0]} \d.*{part}.*install a newer Rota", job.reason)

    asyncio.run(enqueue())
    assert shop.found() == ([], [1])


@pytest.mark.parametrize(
    ("opened", "part"), [(with_aiosqlite, "_execute"), (with_aiosqlite, "_conn"), (with_async_engine, "_conn")]
)
def test_an_enqueue_does_not_guess_whether_aiosqlite_commits(opened, part, sqlite_shop, monkeypatch):
    if not hasattr(sqlite3.Connection, "autocommit"):
        monkeypatch.setattr("rota.stores.transactions.sqlite.HAS_AUTOCOMMIT", True)

    async def enqueue():
        async with opened(sqlite_shop.url) as connection:
            with monkeypatch.context() as patch:
                rename(patch, part, "aiosqlite.core", "aiosqlite.cursor", "sqlalchemy.dialects.sqlite.aiosqlite")
                await sqlite_shop.send_receipt.using(connection=connection).aenqueue(1)

    with pytest.raises(ConfigError, match=rf"aiosqlite \d.*{part}"):
        asyncio.run(enqueue())
    assert sqlite_shop.found() == ([], [])


@pytest.mark.parametrize(("commits", "status"), [(True, "succeeded"), (False, "failed")])
def test_a_connection_class_that_forbids_subclasses_is_observed_too(commits, status):
    class Final(aiosqlite.Connection):
        def __init_subclass__(cls):
            raise TypeError("this class is final")

    with Rota("memory://") as app:

        @app.transaction
        async def db():
            async with Final(lambda: sqlite3.connect(":memory:"), 64) as connection:
                yield connection
                await (connection.commit() if commits else connection.rollback())

        @app.task(max_attempts=1, keep_result=True)
        async def work():
            await (await db.aget()).execute("create table orders (id)")

        job = work.enqueue()
        app.drain()
        assert job.refresh().status == status
