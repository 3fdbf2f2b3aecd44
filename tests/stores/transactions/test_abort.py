"""Aborting the transaction of interrupted work harms neither the worker nor later jobs."""

from __future__ import annotations

import asyncio
import subprocess
import sys
import threading
from contextlib import ExitStack, closing, nullcontext, suppress
from functools import partial
from types import SimpleNamespace
from urllib.parse import urlsplit

import asyncpg
import psycopg
import pytest
from django.db.transaction import atomic
from psycopg_pool import AsyncConnectionPool, ConnectionPool, PoolTimeout
from sqlalchemy import NullPool, StaticPool, text
from sqlalchemy.orm import Session

from rota import Rota, current_job
from rota.execution.attempt import CANCELLED
from rota.stores.transactions import cancel, disconnect
from rota.tasks.current_job import attempt_of
from rota.tasks.resources import abort
from rota.tasks.resources.kept import busy_connections
from stores.transactions.conftest import Shop
from stores.transactions.drivers import an_async_engine, an_engine, asyncpg_place, django_alias, on_drivers
from stores.transactions.test_declared import Work, rows
from stores.transactions.test_guarantees import IS_FREE, IS_SLEEPING, LOCK, check_a_running_query_ends, interrupt
from support.fault_proxy import FaultProxy, Link
from support.patience import PATIENCE
from support.pgbouncer import running_pgbouncer
from support.workers import eventually

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def no_grace(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(abort, "_GRACE", 0)
    monkeypatch.setattr(cancel, "TIMEOUT", int(PATIENCE))


@pytest.fixture
def old_libpq(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(psycopg.capabilities, "has_cancel_safe", lambda: False)


async def ignore_cancellation() -> None:
    with suppress(asyncio.CancelledError):
        interrupt()
        await asyncio.sleep(PATIENCE)


@on_drivers("psycopg, autocommit")
def test_a_query_is_cancelled_without_libpqs_symbols(shop: Shop, driver, old_libpq, monkeypatch) -> None:
    monkeypatch.setattr(cancel, "_libpq_of", lambda _: None)
    check_a_running_query_ends(Work(shop, driver, shop.app))


def test_an_old_libpq_cancels_a_query_behind_a_busy_pooler(postgres_shop: Shop, postgres_server, old_libpq) -> None:
    with (
        running_pgbouncer(postgres_server.directory, default_pool_size=1) as pooler,
        closing(psycopg.connect(pooler.url(urlsplit(postgres_shop.url).path[1:]))) as connection,
    ):
        cancel.guard_cancel(connection, ExitStack())
        connection.pgconn.send_query(b"select pg_sleep(600)")
        eventually(lambda: postgres_shop._look(IS_SLEEPING))
        assert cancel.cancel_query(connection)
        eventually(lambda: not postgres_shop._look(IS_SLEEPING))


@pytest.mark.parametrize("library", ["Django", "SQLAlchemy"])
def test_a_cancel_handle_is_taken_before_work_uses_the_connection(postgres_shop: Shop, old_libpq, library: str) -> None:
    app, seen = postgres_shop.app, []

    @app.transaction
    def db():
        if library == "Django":
            with django_alias(postgres_shop.url) as connection, atomic(using="shop"):
                yield connection
        else:
            with Session(engine) as session, session.begin():
                yield session

    @app.task
    def pay() -> None:
        if library == "Django":
            connections = [db.get().connection]
        else:
            connections = [db.get().connection({"bind": each}).connection.driver_connection for each in (engine, other)]
        seen.append(all(each in cancel._cancels for each in connections))

    with an_engine(postgres_shop.url) as engine, an_engine(postgres_shop.url) as other:
        pay.enqueue()
        app.run_one()
    assert seen == [True]


def test_a_cancel_gives_up_on_a_silent_server(postgres_shop: Shop, monkeypatch) -> None:
    monkeypatch.setattr(cancel, "TIMEOUT", 0.05)
    with FaultProxy.before(postgres_shop.url) as proxy, closing(psycopg.connect(proxy.url)) as connection:
        proxy.silence()
        connection.pgconn.send_query(b"select 1")
        assert proxy.happened.wait(PATIENCE)
        assert not cancel.cancel_query(connection)


def test_an_old_libpq_gives_up_on_a_silent_server(postgres_shop: Shop, old_libpq, monkeypatch, caplog):
    """The proxy needs the GIL, so a cancel that holds it would never return."""
    monkeypatch.setattr(cancel, "TIMEOUT", 0.05)
    app = postgres_shop.app

    @app.transaction
    async def db():
        async with await psycopg.AsyncConnection.connect(proxy.url) as connection:
            yield connection

    @app.task
    async def report() -> None:
        connection = await db.aget()
        proxy.silence()
        asyncio.get_running_loop().call_soon(attempt_of(current_job()).interrupt, CANCELLED)
        await connection.execute("select 1")

    with FaultProxy.before(postgres_shop.url) as proxy:
        report.enqueue()
        app.run_one()
    assert "could not be cancelled" in caplog.text


CANCEL_UNDER_GEVENT = """
from gevent import monkey
monkey.patch_all()
import contextlib, sys, psycopg
from rota.stores.transactions import cancel

cancel.TIMEOUT = 0.05
psycopg.capabilities.has_cancel_safe = lambda: False
connection = psycopg.connect(sys.argv[1])
cancel.guard_cancel(connection, contextlib.ExitStack())
connection.pgconn.send_query(b"select 1")
assert not cancel.cancel_query(connection)
"""


def test_an_old_libpq_gives_up_on_a_silent_server_under_gevent(postgres_shop: Shop) -> None:
    with FaultProxy.before(postgres_shop.url) as proxy:
        proxy.on_connect = lambda _first: setattr(proxy, "on_connect", Link.silence)
        subprocess.run([sys.executable, "-c", CANCEL_UNDER_GEVENT, proxy.url], check=True, timeout=PATIENCE)


@on_drivers("psycopg, async")
def test_the_event_loop_runs_while_work_waits_for_its_abort(shop: Shop, driver, monkeypatch) -> None:
    work = Work(shop, driver, shop.app)
    is_cancelling = threading.Event()
    loop_has_run = threading.Event()
    seen = []

    def slow_cancel(_connection) -> None:
        is_cancelling.set()
        seen.append(loop_has_run.wait(PATIENCE))

    async def pay() -> None:
        await work.order(1)
        await ignore_cancellation()
        await asyncio.to_thread(is_cancelling.wait, PATIENCE)
        asyncio.get_running_loop().call_later(0.05, loop_has_run.set)
        raise ValueError

    monkeypatch.setattr(disconnect, "_cancel", slow_cancel)
    work.run(pay)
    assert (seen, rows(shop)) == ([True], [])


@pytest.mark.parametrize("holder", [SimpleNamespace, threading.local])
def test_the_connection_of_a_resource_loses_its_locks_and_serves_the_next_job(postgres_shop: Shop, holder, caplog) -> None:
    shop, app, seen = postgres_shop, postgres_shop.app, []

    @app.resource
    def clients():
        yield holder()

    @app.transaction
    def db():
        clients.get().connection = connection
        with connection.transaction():
            yield connection

    @app.task(max_attempts=1)
    def pay(number: int) -> None:
        if number == 1:
            db.get().execute(LOCK)
            db.get().execute("savepoint after_the_lock")
            interrupt()
            eventually(lambda: "was interrupted, so" in caplog.text)
            seen.append(bool(shop._look(IS_FREE)))
        db.get().execute(shop.order(number))

    with psycopg.connect(shop.url, autocommit=True, prepare_threshold=0) as connection:
        pay.enqueue_many([(1,), (2,)])
        app.drain()
    assert (seen, rows(shop)) == ([True], [2])


def test_the_connection_of_a_resource_is_dropped_if_stuck_work_blocks_the_rollback(postgres_shop: Shop, monkeypatch) -> None:
    monkeypatch.setattr(cancel, "TIMEOUT", 0.05)
    shop, app, seen = postgres_shop, postgres_shop.app, []

    @app.resource
    def kept():
        with closing(psycopg.connect(shop.url, autocommit=True)) as connection:
            yield connection

    @app.transaction
    def db():
        with kept.get().transaction():
            yield kept.get()

    @app.task(max_attempts=1)
    def export() -> None:
        db.get().execute(LOCK)
        with closing(db.get().cursor().stream("select generate_series(1, 2)")) as stream:
            next(stream)
            interrupt()
            eventually(lambda: shop._look(IS_FREE))
            seen.append("free")

    export.enqueue()
    app.run_one()
    assert seen == ["free"]


@pytest.mark.parametrize("library", ["asyncpg", "SQLAlchemy"])
def test_the_async_connection_of_a_resource_serves_the_next_job(postgres_shop: Shop, library: str, caplog) -> None:
    shop = postgres_shop
    app = Rota("memory://")
    is_raw = library == "asyncpg"

    @app.resource
    async def kept():
        if is_raw:
            connection = await asyncpg.connect(**asyncpg_place(shop.url))
            yield connection
            await connection.close()
        else:
            async with an_async_engine(shop.url, "asyncpg") as engine, engine.connect() as connection:
                yield connection

    @app.transaction
    async def db():
        async with kept.get().transaction() if is_raw else kept.get().begin():
            yield kept.get()

    @app.task(max_attempts=1)
    async def pay(number: int) -> None:
        connection = await db.aget()
        if number == 1:
            await ignore_cancellation()
            await asyncio.to_thread(eventually, lambda: "was interrupted, so" in caplog.text)
        await connection.execute(shop.order(number) if is_raw else text(shop.order(number)))

    with app:
        pay.enqueue_many([(1,), (2,)])
        app.drain()
    assert rows(shop) == [2]


def test_a_pool_replaces_a_connection_that_was_dropped_while_idle(postgres_shop: Shop, caplog) -> None:
    app = postgres_shop.app

    @app.transaction
    def db():
        with pool.connection() as connection:
            yield connection

    @app.task(max_attempts=1)
    def pay() -> None:
        db.get().rollback()
        interrupt()
        eventually(lambda: "is disconnected" in caplog.text)

    with ConnectionPool(postgres_shop.url, min_size=1, open=False) as pool:
        pay.enqueue()
        app.run_one()
        with pool.connection() as connection:
            connection.execute("select 1")


def check_the_pool_is_free_while_work_is_stuck(shop: Shop, transaction, write, write_through_pool, caplog) -> None:
    db = shop.app.transaction(transaction)

    @shop.app.task(max_attempts=1)
    def pay() -> None:
        write(db.get(), shop.order(1))
        interrupt()
        eventually(lambda: "is disconnected" in caplog.text)
        write_through_pool(shop.order(2))
        write(db.get(), shop.order(3))

    pay.enqueue()
    shop.app.run_one()
    write_through_pool(shop.order(4))
    assert rows(shop) == [2, 4]


def write_through(pool: ConnectionPool, statement: str) -> None:
    with pool.connection(PATIENCE) as connection:
        connection.execute(statement)


def test_sqlalchemys_pool_replaces_a_dropped_connection(postgres_shop: Shop, caplog) -> None:
    def db():
        with Session(engine) as session, session.begin():
            yield session

    def write(target, statement: str) -> None:
        target.execute(text(statement))

    def write_through_pool(statement: str) -> None:
        with engine.begin() as connection:
            write(connection, statement)

    with an_engine(postgres_shop.url, pool_size=1, max_overflow=0, pool_timeout=0) as engine:
        check_the_pool_is_free_while_work_is_stuck(postgres_shop, db, write, write_through_pool, caplog)
        assert engine.pool.checkedout() == 0


def test_a_psycopg_pool_replaces_a_dropped_connection_only_once(postgres_shop: Shop, caplog) -> None:
    pool = ConnectionPool(postgres_shop.url, min_size=1, num_workers=1, open=False)
    postgres_shop.app.resource(lambda: nullcontext(pool))
    write = psycopg.Connection.execute
    with pool:
        check_the_pool_is_free_while_work_is_stuck(postgres_shop, pool.connection, write, partial(write_through, pool), caplog)
        eventually(lambda: pool.get_stats()["connections_num"] == 3 and pool.get_stats()["pool_available"])
        write_through(pool, "select 1")
        with pool.connection(PATIENCE), pytest.raises(PoolTimeout):
            pool.getconn(0.2)


def test_a_psycopg_pool_under_sqlalchemy_gets_a_dropped_connection_back(postgres_shop: Shop, caplog) -> None:
    def db():
        with Session(engine) as session, session.begin():
            yield session

    def write(target, statement: str) -> None:
        target.execute(text(statement))

    with (
        ConnectionPool(postgres_shop.url, min_size=1, close_returns=True, open=False) as pool,
        an_engine(postgres_shop.url, poolclass=NullPool, creator=pool.getconn) as engine,
    ):
        check_the_pool_is_free_while_work_is_stuck(postgres_shop, db, write, partial(write_through, pool), caplog)
        assert (pool.get_stats().get("returns_bad"), pool.max_size) == (1, 1)


def test_a_connection_that_sqlalchemy_only_borrows_is_returned_once(postgres_shop: Shop, caplog) -> None:
    @postgres_shop.app.transaction
    def db():
        with (
            pool.connection() as raw,
            an_engine(postgres_shop.url, poolclass=StaticPool, creator=lambda: raw) as engine,
            engine.begin() as connection,
        ):
            yield connection

    @postgres_shop.app.task(max_attempts=1)
    def pay() -> None:
        db.get().execute(text(postgres_shop.order(1)))
        interrupt()
        eventually(lambda: "is disconnected" in caplog.text)

    with ConnectionPool(postgres_shop.url, min_size=1, close_returns=True, open=False) as pool:
        pay.enqueue()
        postgres_shop.app.run_one()
        assert pool.get_stats().get("returns_bad") == 1


def test_an_async_psycopg_pool_under_sqlalchemy_gets_a_dropped_connection_back(postgres_shop: Shop, caplog) -> None:
    shop, app = postgres_shop, postgres_shop.app
    pool = AsyncConnectionPool(shop.url, min_size=1, close_returns=True, open=False)

    @app.resource
    async def engine():
        async with pool, an_async_engine(shop.url, "psycopg", poolclass=NullPool, async_creator=pool.getconn) as opened:
            yield opened

    @app.transaction
    async def db():
        async with engine.get().begin() as connection:
            yield connection

    @app.task(max_attempts=1)
    async def pay(number: int) -> None:
        await (await db.aget()).execute(text(shop.order(number)))
        if number == 1:
            await ignore_cancellation()
            await asyncio.to_thread(eventually, lambda: "is disconnected" in caplog.text)

    pay.enqueue_many([(1,), (2,)])
    app.drain()
    assert (rows(shop), pool.get_stats().get("returns_bad")) == ([2], 1)


def test_djangos_pool_replaces_a_dropped_connection(postgres_shop: Shop, caplog) -> None:
    def db():
        with atomic(using="shop"):
            yield connection

    def write(target, statement: str) -> None:
        with target.cursor() as cursor:
            cursor.execute(statement)

    with django_alias(postgres_shop.url) as connection:
        connection.settings_dict["OPTIONS"]["pool"] = {"min_size": 1}
        write_through_pool = partial(write_through, connection.pool)
        try:
            check_the_pool_is_free_while_work_is_stuck(postgres_shop, db, write, write_through_pool, caplog)
        finally:
            connection.close_pool()


def test_a_job_waits_for_a_kept_connection_that_interrupted_work_still_has(postgres_shop: Shop, monkeypatch, caplog):
    monkeypatch.setattr(abort, "_HUNG_AFTER", PATIENCE)
    shop, app = postgres_shop, postgres_shop.app
    connection = psycopg.connect(shop.url, autocommit=True)
    app.resource(lambda: nullcontext(SimpleNamespace(connection=connection)))

    @app.transaction
    def db():
        with connection.transaction():
            yield connection

    @app.task(max_attempts=1)
    def pay(number: int) -> None:
        db.get().execute(shop.order(number))
        if number == 1:
            interrupt()
            eventually(lambda: any(each.is_requested for each in list(busy_connections)))
            db.get().execute(shop.order(3))

    with connection, app.beside(concurrency=2):
        pay.enqueue(1)
        eventually(lambda: "is rolled back" in caplog.text)
        pay.enqueue(2).wait(PATIENCE)
    assert rows(shop) == [2]


@pytest.mark.parametrize("in_transaction", [True, False])
def test_a_resource_can_replace_the_connection_of_a_hung_job(postgres_shop: Shop, in_transaction: bool, monkeypatch, caplog):
    monkeypatch.setattr(abort, "_HUNG_AFTER", 0)
    shop = postgres_shop
    app = postgres_shop.app
    reply = threading.Event()
    first, second = (psycopg.connect(shop.url, autocommit=True) for _ in range(2))
    kept = app.resource(lambda: nullcontext({"connection": first}))

    def connect() -> psycopg.Connection:
        try:
            kept.get()["connection"].execute("select 1")
        except psycopg.OperationalError:
            kept.get()["connection"] = second
        return kept.get()["connection"]

    @app.transaction
    def db():
        with connect().transaction() as transaction:
            yield transaction.connection

    @app.task(max_attempts=1)
    def hang() -> None:
        db.get().execute(shop.order(1))
        interrupt()
        reply.wait(PATIENCE)

    @app.task(max_attempts=1)
    def pay() -> None:
        (db.get() if in_transaction else connect()).execute(shop.order(2))

    with first, second, app.beside(concurrency=2):
        hang.enqueue()
        eventually(lambda: "is rolled back" in caplog.text)
        pay.enqueue().wait(PATIENCE)
        reply.set()
    assert rows(shop) == [2]


def test_a_transaction_does_not_initialize_the_thread_local_of_another_resource() -> None:
    app = Rota("memory://")
    threads = []

    class Clients(threading.local):
        def __init__(self) -> None:
            threads.append(threading.current_thread())

    app.resource(lambda: nullcontext(Clients()))
    db = app.transaction(lambda: nullcontext(object()))
    job = app.task(lambda: db.get() and None, name="pay").enqueue()
    with app.beside():
        job.wait(PATIENCE)
    assert (job.refresh().status, len(threads)) == ("succeeded", 1)


def test_the_asyncpg_connection_of_a_resource_is_dropped_if_the_server_is_silent(postgres_shop: Shop, monkeypatch) -> None:
    monkeypatch.setattr(cancel, "TIMEOUT", 0.05)
    app, seen = postgres_shop.app, []

    @app.resource
    async def kept():
        connection = await asyncpg.connect(proxy.url.partition("?")[0])
        yield connection
        connection.terminate()

    @app.transaction
    async def db():
        async with kept.get().transaction():
            yield kept.get()

    @app.task(max_attempts=1)
    async def pay() -> None:
        connection = await db.aget()
        proxy.silence()
        await ignore_cancellation()
        try:
            seen.append(await asyncio.to_thread(eventually, connection.is_closed))
        finally:
            connection.terminate()

    with FaultProxy.before(postgres_shop.url) as proxy:
        pay.enqueue()
        app.run_one()
    assert seen == [True]
