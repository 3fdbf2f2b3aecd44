"""Assertions, drains and handles work inside a transaction that the test rolls back."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import aiosqlite
import asyncpg
import psycopg
import pytest
from sqlalchemy import text
from sqlalchemy.ext.asyncio import async_sessionmaker
from sqlalchemy.orm import sessionmaker

from rota import Every, Rota, current_job
from rota.errors import ConfigError, JobNotFound, StoreUnavailable
from rota.testing import (
    Clock,
    aassert_enqueued,
    assert_enqueued,
    assert_nothing_enqueued,
    drain_through,
    enqueued,
    fresh_store,
)
from stores.transactions.drivers import an_async_engine, an_engine, asyncpg_place, path_of
from support.stores import ready_url
from testing.test_enqueued_in_transaction import _plain


@pytest.fixture(params=["sqlite", "postgres"])
def app(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Rota]:
    with ready_url(request.param, request, tmp_path) as url, fresh_store(Rota("memory://"), url, clock=Clock()) as app:
        yield app
        assert (app.jobs(), app._core.lazy_store.discards) == ([], [])  # type: ignore[attr-defined]


def database(app: Rota) -> str:
    return app.url if app.url.startswith("sqlite") else _plain(app.url)


def connect(app: Rota) -> Any:
    return closing(sqlite3.connect(path_of(app.url)) if app.url.startswith("sqlite") else psycopg.connect(database(app)))


sessions = sessionmaker(join_transaction_mode="create_savepoint")


def count_users() -> int:
    with sessions() as session:
        return session.scalar(text("select count(*) from users"))


def test_jobs_run_with_sessions_of_their_own(app: Rota) -> None:
    count = app.task(keep_result=True, isolated=True)(count_users)

    @app.task(max_attempts=2, concurrency=1)
    def register() -> None:
        current_job().step("prepare", lambda: None)
        with sessions.begin() as session:
            session.execute(text("insert into users values (1)"))
            count.using(connection=session).enqueue()
            if current_job().attempt == 1:
                session.execute(text("select missing"))

    with an_engine(database(app)) as engine, engine.connect() as connection:
        connection.begin()
        if engine.name == "sqlite":
            connection.exec_driver_sql("begin")
        connection.exec_driver_sql("create table users (id integer)")
        sessions.configure(bind=connection)
        with sessions.begin() as session:
            job = register.using(connection=session).enqueue()
        with pytest.raises(AssertionError, match="found 1 job"):
            assert_nothing_enqueued(app)
        with pytest.raises(JobNotFound, match=r"not committed yet.*drain"):
            job.wait()
        assert len(drain_through(app, hours=1)) == 3
        assert (job.wait().status, len(job.attempts()), len(job.steps())) == ("succeeded", 1, 1)
        assert assert_enqueued(count).result() == 1
        connection.rollback()


def test_a_schedule_that_is_saved_in_the_transaction_runs(app: Rota) -> None:
    sync = app.task(name="sync")(lambda: None)
    with connect(app) as connection:
        connection.execute("begin")
        with app.within(connection):
            sync.save_schedule(Every("10min", name="acme"))
        assert [each.name for each in app.schedules()] == ["acme"]
        assert len(drain_through(app, minutes=11)) == 1
        connection.rollback()
    assert app.schedules() == []


@pytest.mark.parametrize("app", ["postgres"], indirect=True)
def test_a_transaction_after_a_committed_change_is_not_joined(app: Rota) -> None:
    sync = app.task(name="sync")(lambda: None)
    with connect(app) as connection:
        connection.execute("begin")
        with app.within(connection):
            sync.save_schedule(Every("10min", name="acme"))
        connection.cursor().execute("commit; begin")  # psycopg hides this from Rota
        assert app.schedules()
        app.delete_schedule(sync, "acme")
        connection.rollback()
    assert app.schedules() == []


@pytest.mark.parametrize("app", ["postgres"], indirect=True)
def test_a_change_keeps_no_assertion_from_the_jobs_of_other_connections(app: Rota) -> None:
    sync = app.task(name="sync")(lambda: None)

    async def check() -> None:
        async with await psycopg.AsyncConnection.connect(database(app)) as other:
            await sync.using(connection=other).asave_schedule(Every("10min"))
            assert_nothing_enqueued(app)
            with connect(app) as connection:
                sync.using(connection=connection).enqueue()
                assert_enqueued(sync)
                connection.rollback()
            await other.rollback()

    asyncio.run(check())


def test_async_jobs_run_with_sessions_of_their_own(app: Rota) -> None:
    sessions = async_sessionmaker(join_transaction_mode="create_savepoint")

    @app.task(keep_result=True)
    def double(number: int) -> int:
        return 2 * number

    @app.resource(per="job")
    async def db() -> Any:
        async with sessions.begin() as session:
            yield session

    @app.task
    async def register() -> None:
        await double.using(connection=await db.aget()).aenqueue(1)
        await double.aenqueue(2)

    async def check() -> None:
        driver = "aiosqlite" if app.url.startswith("sqlite") else "asyncpg"
        async with an_async_engine(database(app), driver) as engine, engine.connect() as connection:
            await connection.begin()
            if engine.name == "sqlite":
                await connection.exec_driver_sql("begin")
            sessions.configure(bind=connection)
            async with sessions.begin() as session:
                job = await register.using(connection=session).aenqueue()
            for blocking in (lambda: job.status, lambda: assert_nothing_enqueued(app), app.drain):
                with pytest.raises(ConfigError, match="not committed yet"):
                    blocking()
            assert len(await app.adrain()) == 3
            assert (await job.arefresh()).status == "succeeded"
            assert await (await aassert_enqueued(double, 2)).aresult() == 4
            await connection.rollback()

    asyncio.run(check())


@pytest.mark.slow
def test_a_job_may_use_the_session_of_the_test(app: Rota) -> None:
    with an_engine(database(app)) as engine, engine.connect() as connection:
        connection.exec_driver_sql("begin" if engine.name == "sqlite" else "select 1")
        with sessions(bind=connection) as session:

            @app.task(max_attempts=1)
            def work(statement: str) -> None:
                session.execute(text(statement))
                session.commit()

            work.using(connection=session).enqueue_many([("select 1",), ("select missing",)])
            app.drain()
            assert [job.status for job in enqueued(app)] == ["succeeded", "failed"]
        connection.rollback()


def test_a_plain_connection_outlives_the_database_error_of_a_job(app: Rota) -> None:
    with connect(app) as connection:

        @app.task(max_attempts=1)
        def broken() -> None:
            connection.execute("select missing")

        failing, unwanted = broken.using(connection=connection).enqueue_many([(), ()])
        assert unwanted.cancel() == "cancelled"
        assert app.run_one() is not None
        assert enqueued(app, status="failed") == [failing]
        assert "missing" in str(failing.reason)
        connection.rollback()


@pytest.mark.parametrize("first", ["read", "write"])
def test_the_methods_of_the_app_join_the_transaction(app: Rota, first: str) -> None:
    with connect(app) as connection:
        job = app.named("greet").using(connection=connection).enqueue()
        if first == "read":
            assert app.jobs() == [job]
            for read in (app.stats, app.queues, app.check, app.limits, app.schedules, app.workers):
                read()
        app.pause("*")
        assert app.store.pauses()
        connection.rollback()
    assert not app.store.pauses()


def test_a_transaction_without_jobs_is_named_when_it_locks_sqlite(tmp_path: Path) -> None:
    with fresh_store(Rota("memory://"), f"sqlite:///{tmp_path}/jobs.db", patience=0.1) as app, connect(app) as connection:
        app.jobs()
        connection.execute("begin immediate")
        with pytest.raises(StoreUnavailable, match="a test's fixture holds one"):
            app.pause("*")


def test_a_plain_async_connection_can_be_drained_in_its_transaction(app: Rota) -> None:
    @app.task
    async def greet() -> None: ...

    async def check() -> None:
        is_sqlite = app.url.startswith("sqlite")
        connection = await (aiosqlite.connect(path_of(app.url)) if is_sqlite else asyncpg.connect(**asyncpg_place(app.url)))
        try:
            await connection.execute("begin")
            job = await greet.using(connection=connection).aenqueue()
            assert await app.ajobs() == [job]
            assert len(await app.adrain()) == 1
            await connection.execute("rollback")
        finally:
            await connection.close()

    asyncio.run(check())


def test_a_drain_follows_a_job_into_the_transaction(app: Rota) -> None:
    with connect(app) as connection:

        @app.task
        def second() -> None: ...

        @app.task
        def first() -> None:
            second.using(connection=connection).enqueue()

        job = first.enqueue()
        assert len(app.drain()) == 2
        connection.commit()
    for each in app.jobs():
        assert each.status == "succeeded"
        each.delete()
    with pytest.raises(JobNotFound, match="never in this store"):
        job.refresh()


def test_the_commit_ends_the_joined_transaction(app: Rota) -> None:
    with connect(app) as connection:
        job = app.named("first").using(connection=connection).enqueue()
        assert enqueued(app) == [job]
        connection.execute("commit")
        connection.execute("select 1")
        other = app.send("second")
        connection.rollback()
    assert enqueued(app) == [job, other]
    job.delete()
    other.delete()


@pytest.mark.parametrize("app", ["postgres"], indirect=True)
def test_only_one_transaction_can_be_joined_and_none_with_an_embedded_worker(app: Rota) -> None:
    with connect(app) as one, connect(app) as other:
        for connection in (one, other):
            app.named("greet").using(connection=connection).enqueue()
        with pytest.raises(ConfigError, match="2 open transactions"):
            app.drain()
        other.rollback()
        assert len(enqueued(app)) == 1
        with app.beside():
            assert enqueued(app) == []
        one.rollback()
