"""Jobs that a transaction's end discards are reported, unless a rollback or an exception ended it."""

from __future__ import annotations

import asyncio
import gc
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import AsyncExitStack, ExitStack, closing, nullcontext, suppress
from inspect import isawaitable
from typing import Any

import flask
import psycopg
import pytest
import sqlmodel
from fastapi import Depends, FastAPI, HTTPException
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy import text
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session
from starlette.testclient import TestClient

from rota import Every
from rota.errors import ConfigError, JobNotFound, StoreUnavailable
from rota.testing import fresh_store
from stores.transactions.conftest import Shop
from stores.transactions.drivers import DRIVERS, Own, Undone, an_async_engine, an_engine, on_drivers

Reports = Callable[[], list[str]]


@pytest.fixture
def reports(caplog: pytest.LogCaptureFixture) -> Reports:
    return lambda: [message for name, _, message in caplog.record_tuples if name == "rota" and "was discarded" in message]


async def call(own: Own, method: str) -> None:
    if isawaitable(result := getattr(own.connection, method)()):
        await result


WATCHED = pytest.mark.parametrize(
    "driver",
    [pair for pair in DRIVERS if not pair[1].startswith(("sqlite3", "asyncpg", "Django", "psycopg, autocommit"))],
    ids=lambda pair: pair[1],
)
"""The drivers that begin transactions by themselves and show their end."""


@WATCHED
@pytest.mark.slow(unless="^aiosqlite|sqlite3|^psycopg$|Session, asyncpg")
def test_a_job_enqueued_after_the_commit_is_reported(shop: Shop, on: Any, reports: Reports) -> None:
    def committed(own: Own) -> Any:
        return own.enqueue(shop.send_receipt.using(connection=own.connection), 1)

    async def use(own: Own) -> None:
        await committed(own)
        await call(own, "commit")
        await own.enqueue(shop.app.named("late").using(connection=own.connection), 2)
        await call(own, "close")

    on(use)
    [report] = reports()
    assert "(late), enqueued at " in report
    assert "drivers.py:" in report
    assert shop.found() == ([], [1])


@WATCHED
@pytest.mark.slow(unless="^aiosqlite|^psycopg$")
def test_changes_after_the_commit_are_reported(shop: Shop, on: Any, reports: Reports) -> None:
    app = shop.app

    async def use(own: Own) -> None:
        async def change(owner: object, method: str, *args: object) -> None:
            if own.blocking:
                with app.within(own.connection):
                    getattr(owner, method)(*args)
            else:
                async with app.within(own.connection):
                    await getattr(owner, f"a{method}")(*args)

        await change(app, "release_key", "send_receipt", "committed")
        await call(own, "commit")
        await change(app, "set_limit", "api", 2)
        await change(app, "set_limits", "plans", {7: 2})
        await change(app, "release_key", "late", "discarded")
        await change(shop.send_receipt, "save_schedule", Every("1h", name="hourly"), 1)
        await change(job, "cancel")
        await call(own, "close")

    job = shop.send_receipt.using(key="committed", key_until="forever").enqueue(1)
    app.named("late").using(key="discarded", key_until="forever").enqueue()
    on(use)
    assert [report.partition(", made ")[0] for report in reports()] == [
        "the change of the limit 'api'",
        "the change of the limit 'plans'",
        "the release of a key of late",
        "the change of the schedule 'hourly' of send_receipt",
        "a change to jobs (cancel)",
    ]


def test_closing_a_generator_does_not_excuse_a_missing_commit(sqlite_shop: Shop, reports: Reports) -> None:
    def sessions(engine: Any) -> Any:
        with Session(engine) as session:
            yield session

    with an_engine(sqlite_shop.url) as engine, closing(sessions(engine)) as each:
        sqlite_shop.send_receipt.using(connection=next(each)).enqueue(1)
    assert len(reports()) == 1


@WATCHED
@pytest.mark.slow(unless="^aiosqlite|sqlite3|^psycopg$|Session, asyncpg")
def test_jobs_discarded_by_a_rollback_or_an_exception_are_not_reported(shop: Shop, on: Any, reports: Reports) -> None:
    async def rolled_back(own: Own) -> None:
        task = shop.send_receipt.using(connection=own.connection)
        await own.enqueue(task, 1)
        await call(own, "rollback")
        await own.run(shop.order(1))
        with suppress(Undone):
            async with own.savepoint():
                await own.enqueue(task, 2)
                raise Undone
        await call(own, "close")

    async def failed(own: Own) -> None:
        await own.enqueue(shop.send_receipt.using(connection=own.connection), 3)
        raise Undone

    on(rolled_back)
    with suppress(Undone):
        on(failed)
    assert reports() == []
    assert shop.found() == ([], [])


@pytest.mark.parametrize("raises_again", [False, True])
@on_drivers("aiosqlite", "psycopg", "SQLAlchemy Session, sqlite3", "SQLAlchemy AsyncSession, asyncpg")
def test_only_an_exception_raised_after_the_enqueue_suppresses_the_report(
    shop: Shop, on: Any, reports: Reports, raises_again: bool
) -> None:
    async def use(own: Own) -> None:
        try:
            raise Undone
        except Undone:
            try:
                raise KeyError
            except KeyError:
                await own.enqueue(shop.send_receipt.using(connection=own.connection), 1)
            try:
                if raises_again:
                    raise KeyError
            finally:
                await call(own, "close")

    with suppress(KeyError):
        on(use)
    assert len(reports()) == (0 if raises_again else 1)


@pytest.mark.parametrize("in_savepoint", [False, True])
@pytest.mark.parametrize("kind", ["psycopg", "async psycopg", "session", "async session", "asyncpg session"])
@pytest.mark.slow(unless="False|^psycopg")
def test_committing_a_failed_transaction_raises_unless_a_savepoint_recovered_it(
    postgres_shop: Shop, reports: Reports, kind: str, in_savepoint: bool
) -> None:
    shop = postgres_shop

    async def use() -> None:
        async with AsyncExitStack() as stack:
            db: Any
            if kind == "psycopg":
                db = stack.enter_context(psycopg.connect(shop.url))
            elif kind == "async psycopg":
                db = await stack.enter_async_context(await psycopg.AsyncConnection.connect(shop.url))
            elif kind == "session":
                db = stack.enter_context(Session(stack.enter_context(an_engine(shop.url))))
            else:
                engine = await stack.enter_async_context(an_async_engine(shop.url, "asyncpg" if "pg" in kind else "psycopg"))
                db = await stack.enter_async_context(AsyncSession(engine))

            async def done(result: Any) -> None:
                if isawaitable(result):
                    await result

            sql = text if "session" in kind else str
            task = shop.send_receipt.using(connection=db)
            await done(task.aenqueue(1) if "async" in kind else task.enqueue(1))
            await done(db.execute(sql("savepoint mine")))
            with pytest.raises(Exception, match="division by zero"):
                await done(db.execute(sql("select 1 / 0")))
            if in_savepoint:
                await done(db.execute(sql("rollback to mine")))
            with nullcontext() if in_savepoint else pytest.raises(ConfigError, match="in a savepoint"):
                await done(db.commit())

    asyncio.run(use())
    assert (reports(), shop.found()) == ([], ([], [1] if in_savepoint else []))


@on_drivers("psycopg", "SQLAlchemy AsyncSession, asyncpg")
def test_a_commit_does_not_mask_the_error_that_failed_the_transaction(shop: Shop, on: Any, reports: Reports) -> None:
    async def use(own: Own) -> None:
        await own.enqueue(shop.send_receipt.using(connection=own.connection), 1)
        try:
            await own.run("select 1 / 0")
        finally:
            await call(own, "commit")

    with pytest.raises(Exception, match="division by zero"):
        on(use)
    assert len(reports()) == 1


@on_drivers("asyncpg", "asyncpg, from a pool")
def test_asyncpg_raises_for_a_failed_block(shop: Shop, on: Any) -> None:
    async def use(own: Own) -> None:
        for name, error in ("kept", None), ("undone", Undone), ("lost", None):
            with suppress(Undone):
                async with own.transaction():
                    await own.enqueue(shop.app.named(name).using(connection=own.connection), 1)
                    with suppress(Exception):
                        await own.run(f"select 1 / {int(name == 'kept')}")
                    if error:
                        raise error

    with pytest.raises(ConfigError, match=r"^job \S+ \(lost\).*in a savepoint.*$"):
        on(use)


@on_drivers("aiosqlite", "psycopg", "SQLAlchemy Session, sqlite3", "SQLAlchemy AsyncSession, asyncpg")
def test_a_close_warns_of_messages_and_signals(shop: Shop, on: Any, caplog: pytest.LogCaptureFixture) -> None:
    cart = shop.app.named("cart")
    job = cart.using(key="open").post("item", "tea")

    async def use(own: Own) -> None:
        async def send(target: Any, method: str, *args: Any, **options: Any) -> None:
            sent = getattr(target, method if own.blocking else f"a{method}")(*args, **options)
            assert sent if own.blocking else await sent

        await send(job, "signal", "kept", connection=own.connection)
        await call(own, "commit")
        await send(cart.using(key="open", connection=own.connection), "post", "item", "milk")
        await send(job, "post", "note", "hurry", connection=own.connection)
        await send(job, "signal", "paid", connection=own.connection)
        await call(own, "close")

    on(use)
    assert [(record.levelname, record.message.partition(", sent at")[0]) for record in caplog.records] == [
        ("WARNING", f"the {what} to job {job.id}") for what in ("message 'item'", "message 'note'", "signal 'paid'")
    ]


def test_a_failed_block_reports_only_its_own_jobs(postgres_shop: Shop) -> None:
    shop = postgres_shop
    with psycopg.connect(shop.url) as connection:
        with connection.transaction():
            shop.app.named("kept").using(connection=connection).enqueue(1)
        with pytest.raises(ConfigError, match=r"^job \S+ \(lost\).*$"), connection.transaction():
            shop.app.named("lost").using(connection=connection).enqueue(2)
            with suppress(psycopg.DataError):
                connection.execute("select 1 / 0")
        connection.execute("select 1")


@on_drivers(
    "aiosqlite",
    "psycopg",
    "psycopg, async",
    "SQLAlchemy Session, sqlite3",
    "SQLAlchemy Connection, psycopg",
    "SQLAlchemy AsyncConnection, asyncpg",
)
@pytest.mark.slow(unless="sqlite|async")
def test_a_released_savepoint_commits_nothing(shop: Shop, on: Any, reports: Reports) -> None:
    async def use(own: Own) -> None:
        await own.run(shop.order(1))
        async with own.savepoint():
            await own.enqueue_many(shop.send_receipt.using(connection=own.connection), [(1,), (2,)])
        await call(own, "close")

    on(use)
    assert len(reports()) == 1


def test_a_commit_by_a_block_or_by_sql_is_not_reported(postgres_shop: Shop, reports: Reports) -> None:
    shop = postgres_shop
    with closing(psycopg.connect(shop.url)) as connection:
        with connection.transaction():
            shop.send_receipt.using(connection=connection).enqueue(1)
        connection.execute("select 1")
    with an_engine(shop.url) as engine, Session(engine) as session:
        shop.send_receipt.using(connection=session).enqueue(2)
        session.execute(text("commit"))
    assert (reports(), shop.found()) == ([], ([], [1, 2]))


@pytest.mark.parametrize(
    "driver", [("postgres", "psycopg"), ("postgres", "psycopg, async"), ("sqlite", "aiosqlite")], ids=lambda pair: pair[1]
)
def test_a_close_reports_only_the_jobs_that_it_discards(shop: Shop, on: Any, reports: Reports) -> None:
    async def use(own: Own) -> None:
        for number, (name, end) in enumerate([("kept", "commit"), ("undone", "rollback")]):
            await own.enqueue(shop.app.named(name).using(connection=own.connection), number)
            # Rota must not see the next transaction begin, or it forgets the job without asking the database.
            for statement in [end, "begin"] if shop.url.startswith("sqlite") else [f"{end} and chain"]:
                await own.run(statement)
        await own.enqueue(shop.app.named("lost").using(connection=own.connection), 2)
        await call(own, "close")
        with pytest.raises(StoreUnavailable, match=r"your connection to .* does not work"):
            await own.enqueue(shop.send_receipt.using(connection=own.connection), 3)

    on(use)
    assert (["(lost)" in report for report in reports()], shop.found()) == ([True], ([], [0]))


@pytest.mark.slow
def test_a_session_that_is_never_closed_is_reported(sqlite_shop: Shop, reports: Reports) -> None:
    with an_engine(sqlite_shop.url) as engine:
        sqlite_shop.send_receipt.using(connection=Session(engine)).enqueue(1)
        gc.collect()
    [report] = reports()
    assert __file__ in report


@pytest.mark.parametrize(("end", "reported"), [("select 1", 1), ("commit", 0), ("rollback", 0)])
def test_sqlite3_is_reported_in_tests(sqlite_shop: Shop, reports: Reports, end: str, reported: int) -> None:
    shop = sqlite_shop
    with fresh_store(shop.app, shop.url), closing(sqlite3.connect(shop.url.removeprefix("sqlite:///"))) as connection:
        with shop.app.within(connection):
            shop.send_receipt.enqueue(1)
        connection.execute(end)
    assert len(reports()) == reported


def test_sqlite3_keeps_its_trace_callback_outside_tests(sqlite_shop: Shop) -> None:
    statements: list[str] = []
    with closing(sqlite3.connect(sqlite_shop.url.removeprefix("sqlite:///"))) as connection:
        connection.set_trace_callback(statements.append)
        job = sqlite_shop.send_receipt.using(connection=connection).enqueue(1)
        with pytest.raises(JobNotFound, match="not committed yet"):
            job.refresh()
        connection.commit()
    assert statements[-1] == "COMMIT"


@pytest.mark.parametrize("kind", ["sync", "async"])
@pytest.mark.slow
def test_a_fastapi_dependency_that_does_not_commit_is_reported_unless_the_route_raised(
    sqlite_shop: Shop, reports: Reports, kind: str
) -> None:
    shop = sqlite_shop
    web = FastAPI()

    def sync_db() -> Iterator[Session]:
        with an_engine(shop.url) as engine, sqlmodel.Session(engine) as session:
            yield session

    async def async_db() -> Any:
        async with an_async_engine(shop.url, "aiosqlite") as engine, AsyncSession(engine) as session:
            yield session

    async def route(status: int, db: Any = Depends(sync_db if kind == "sync" else async_db)) -> None:  # noqa: B008
        task = shop.send_receipt.using(connection=db)
        _ = task.enqueue(1) if kind == "sync" else await task.aenqueue(1)
        if status != 200:
            raise HTTPException(status)

    web.post("/{status}")(route)
    with TestClient(web) as client:
        assert (client.post("/409").status_code, reports()) == (409, [])
        client.post("/200")
    [report] = reports()
    assert __file__ in report


def test_a_flask_teardown_without_a_commit_is_reported_unless_the_request_failed(sqlite_shop: Shop, reports: Reports) -> None:
    web = flask.Flask("flask_teardown")
    web.logger.disabled = True
    web.config["SQLALCHEMY_DATABASE_URI"] = sqlite_shop.url
    db = SQLAlchemy(web)
    session = db.session
    with ExitStack() as stack:
        with web.app_context():
            stack.callback(db.engine.dispose)

        @web.post("/<int:status>")
        def route(status: int) -> str:
            sqlite_shop.send_receipt.using(connection=session).enqueue(1)
            if status == 500:
                raise Undone
            return "" if status == 200 else flask.abort(status)

        client = web.test_client()
        assert ([client.post(f"/{status}").status_code for status in (409, 500)], reports()) == ([409, 500], [])
        client.post("/200")
        assert len(reports()) == 1

        @sqlite_shop.app.task(name="fails", max_attempts=1)
        def fails() -> None:
            sqlite_shop.send_receipt.using(connection=session).enqueue(1)
            raise Undone

        sqlite_shop.app.wrap_jobs(web.app_context)
        fails.enqueue()
        sqlite_shop.app.drain()
    assert sum("was discarded" in report for report in reports()) == 1
