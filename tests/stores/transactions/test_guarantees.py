"""`@app.transaction` at its edges: interrupted work, a second connection, late writes and restricted transactions."""

from __future__ import annotations

import asyncio
import logging
import sqlite3
import threading
from contextlib import closing, suppress
from unittest.mock import patch

import psycopg
import pytest
from sqlalchemy import event, text
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

from rota import ResourceError, current_job
from rota.execution.attempt import CANCELLED
from rota.stores.transactions import cancel, disconnect
from rota.tasks.current_job import attempt_of
from rota.tasks.resources import abort
from stores.transactions.conftest import Shop
from stores.transactions.drivers import an_engine, on_drivers, path_of
from stores.transactions.test_declared import Work, rows
from support.patience import PATIENCE
from support.workers import eventually

LOCK = "select pg_advisory_xact_lock(7)"
IS_FREE = "select 1 where pg_try_advisory_xact_lock(7)"
IS_SLEEPING = "select 1 from pg_stat_activity where wait_event = 'PgSleep' and datname = current_database()"


class Base(DeclarativeBase):
    pass


class Order(Base):
    __tablename__ = "orders"
    number: Mapped[int] = mapped_column(primary_key=True)


@pytest.fixture(autouse=True)
def no_grace(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(abort, "_GRACE", 0)


@pytest.fixture
def work(shop: Shop, driver: tuple[str, str]) -> Work:
    return Work(shop, driver, shop.app)


def interrupt() -> None:
    attempt_of(current_job()).interrupt(CANCELLED)


def check_a_running_query_ends(work: Work) -> None:
    seen = []

    async def pay() -> None:
        own = await work.own()
        attempt = attempt_of(current_job())
        await own.run(LOCK)
        threading.Thread(
            target=lambda: eventually(lambda: work.shop._look(IS_SLEEPING)) and attempt.interrupt(CANCELLED)
        ).start()
        with suppress(Exception):
            async with own.savepoint():
                await own.run("select pg_sleep(600)")
        seen.append(bool(eventually(lambda: work.shop._look(IS_FREE))))
        await own.run(work.shop.order(1))

    async def task() -> None:
        with suppress(Exception):
            await work.step("pay", pay)

    def cancel_once_sent(connection) -> bool:
        """The server may already sleep while libpq, in a thread that is waiting for a processor, still reports no query."""
        eventually(lambda: connection.info.transaction_status == cancel.ACTIVE)
        return cancel.cancel_query(connection)

    job = work.enqueue(task)
    with patch.object(disconnect, "cancel_query", cancel_once_sent):
        work.app.run_one()
    assert (seen, rows(work.shop)) == ([True], [])
    assert str(job.status) != "succeeded"


@on_drivers("psycopg, autocommit", "SQLAlchemy Session, psycopg", "Django, psycopg")
def test_an_interruption_ends_a_steps_query_and_frees_its_locks(work: Work) -> None:
    check_a_running_query_ends(work)


@on_drivers("asyncpg, from a pool", "psycopg, async", "SQLAlchemy AsyncSession, asyncpg")
def test_a_coroutine_that_ignores_its_cancellation_loses_its_locks(work: Work) -> None:
    seen = []

    async def pay() -> None:
        await (await work.own()).run(LOCK)
        with suppress(asyncio.CancelledError):
            interrupt()
            await asyncio.sleep(PATIENCE)
        seen.append(bool(await asyncio.to_thread(eventually, lambda: work.shop._look(IS_FREE))))

    job = work.enqueue(pay)
    work.app.run_one()
    assert seen == [True]
    assert str(job.status) != "succeeded"


@on_drivers("SQLAlchemy Connection, psycopg", "SQLAlchemy Session, psycopg")
def test_interrupted_work_cannot_reconnect(work: Work, caplog) -> None:
    work.commits = False  # a `begin()` block would refuse by itself
    seen = []

    async def pay() -> None:
        interrupt()
        own = await work.own()
        eventually(lambda: "is disconnected" in caplog.text)
        with suppress(Exception):
            own.connection.rollback()
        with pytest.raises(ResourceError, match="was interrupted"):
            await own.run(work.shop.order(1))
        seen.append(True)

    work.enqueue(pay)
    work.app.run_one()
    assert seen == [True]


@on_drivers("sqlite3", "Django, sqlite3")
def test_on_sqlite_the_log_names_what_is_blocked(work: Work, caplog) -> None:
    async def pay() -> None:
        await work.order(1)
        interrupt()
        eventually(lambda: "every other write to its SQLite file waits" in caplog.text)

    work.enqueue(pay)
    work.app.run_one()
    assert "SQLite file waits" in caplog.text
    assert work.found() == ([], [])


def test_a_second_bind_commits_before_the_record(sqlite_shop: Shop, caplog) -> None:
    caplog.set_level(logging.INFO, "rota")
    app, seen = sqlite_shop.app, []
    with an_engine(sqlite_shop.url) as shop, an_engine(sqlite_shop.elsewhere) as billing:
        Base.metadata.create_all(billing)

        @event.listens_for(shop, "commit")
        def count(_connection) -> None:
            with billing.connect() as connection:
                seen.append(connection.scalar(text("select count(*) from orders")))

        @app.transaction
        def db():
            with Session(shop, binds={Order: billing}) as session, session.begin():
                session.get(Order, 0)  # the second connection begins before Rota sees the session
                yield session

        app.task(name="bill")(lambda number: db.get().add(Order(number=number))).enqueue_many([(n,) for n in range(8)])
        app.drain()
    assert seen == list(range(1, 9))
    [guarantee] = [message for message in caplog.messages if "its writes happen" in message]
    assert "at least once" in guarantee


@pytest.mark.parametrize("through", ["a cursor", "a second bind"])
def test_an_aborted_transaction_without_the_record_fails(postgres_shop: Shop, through: str) -> None:
    app, url = postgres_shop.app, postgres_shop.url

    @app.transaction
    def cursor():
        with psycopg.connect(url) as connection:
            yield connection.cursor()

    @app.transaction
    def session():
        with an_engine(url) as one, an_engine(url) as other, Session(one, binds={Order: other}) as opened, opened.begin():
            yield opened

    @app.task(max_attempts=1)
    def pay() -> None:
        with suppress(Exception):
            if through == "a cursor":
                cursor.get().execute("select 1 / 0")
            else:
                session.get().execute(text("select 1 / 0"), bind_arguments={"mapper": Order})

    job = pay.enqueue()
    app.drain()
    assert "it can only roll back" in job.refresh().reason


@on_drivers("SQLAlchemy Session, sqlite3")
@pytest.mark.parametrize("adds_again", [False, True])
def test_a_change_of_an_object_after_the_commit_is_logged(work: Work, adds_again: bool, caplog) -> None:
    @work.app.around
    def audit(job):
        work.db.get().expire_on_commit = False
        work.db.get().add(order := Order(number=1))
        yield
        if adds_again:
            work.db.get().add(order)
        order.number = 2

    work.run(work.own, keep_result=False)
    assert (rows(work.shop), "after its commit" in caplog.text) == (([2], False) if adds_again else ([1], True))


@on_drivers("sqlite3", "psycopg")
def test_a_write_on_the_connection_of_an_ended_step_is_logged(shop: Shop, driver: tuple[str, str], caplog) -> None:
    with closing(sqlite3.connect(path_of(shop.url)) if driver[0] == "sqlite" else psycopg.connect(shop.url)) as connection:

        @shop.app.transaction
        def db():
            yield connection
            connection.commit()

        @shop.app.task
        def pay(is_late: bool) -> None:
            for name in "first", "second":
                current_job().step(name, lambda: bool(db.get()))
            if is_late:
                connection.execute("insert into notes values (1)")

        connection.execute("create temporary table notes (number integer)")
        connection.commit()
        for is_late in False, True:
            pay.enqueue(is_late)
            shop.app.drain()
            assert caplog.text.count("after its commit") == is_late


@on_drivers("psycopg")
@pytest.mark.parametrize(
    ("statements", "advice"),
    [
        ("set transaction read only", "@app.resource(per='job')"),
        ("set local role pg_monitor", "set local role none"),
        ("set local role pg_monitor; set local role none", None),
    ],
)
def test_a_restricted_transaction_works_or_fails_with_a_remedy(work: Work, statements: str, advice: str | None) -> None:
    async def report() -> None:
        await (await work.own()).run(statements)

    job = work.run(report)
    assert advice in job.reason if advice else str(job.status) == "succeeded"


def test_a_pending_cancellation_does_not_land_after_a_commit_elsewhere(sqlite_shop: Shop, monkeypatch) -> None:
    monkeypatch.setattr(abort, "_GRACE", PATIENCE)
    app, committed = sqlite_shop.app, []

    @app.transaction
    async def db():
        yield object()
        committed.append(True)
        await asyncio.sleep(0.01)

    @app.task
    async def pay() -> None:
        await db.aget()
        interrupt()

    job = pay.enqueue()
    app.run_one()
    assert (job.refresh().status, committed) == ("cancelled", [])
