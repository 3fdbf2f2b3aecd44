"""Signals in the caller's transaction."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Any

import psycopg
import pytest

from rota import Job, JobNotFound, Snooze, WaitTimeout, current_job
from stores.transactions.conftest import Shop
from stores.transactions.drivers import Own, Undone, on_drivers
from support.stores import MAIN_DRIVERS
from support.workers import eventually, working

pytestmark = [pytest.mark.slow, MAIN_DRIVERS]


def ask(shop: Shop, timeout: float | None = None, **options: Any) -> Any:
    return shop.app.task(name="ask", keep_result=True, **options)(lambda: current_job().receive("answer", timeout=timeout))


@pytest.mark.slow
@on_drivers("sqlite3", "aiosqlite", "psycopg", "asyncpg", "SQLAlchemy Connection, psycopg", "SQLAlchemy Connection, pg8000")
def test_a_signal_commits_and_rolls_back_with_the_transaction(shop: Shop, on: Callable[..., None]) -> None:
    job = ask(shop).enqueue()
    shop.app.drain()

    async def use(own: Own) -> None:
        async def send(job: Job[Any], value: int) -> bool:
            with shop.app.within(own.connection):
                return job.signal("answer", value) if own.blocking else await job.asignal("answer", value)

        with suppress(Undone):
            async with own.transaction():
                assert await send(job, 1)
                raise Undone
        async with own.transaction():
            assert [await send(job, 2), await send(job, 3)] == [True, False]

    on(use)
    shop.app.drain()
    assert job.result() == 2


@pytest.mark.slow
@pytest.mark.parametrize("late", [False, True])
@on_drivers("sqlite3", "aiosqlite", "psycopg", "asyncpg")
def test_a_signal_skips_the_waits_that_timed_out(shop: Shop, on: Callable[..., None], late: bool) -> None:
    snoozed: list[bool] = []

    @shop.app.task(keep_result=True)
    def nag() -> int:
        for _ in range(2):
            with suppress(WaitTimeout):
                current_job().receive("answer", timeout=0)
        if late and not snoozed:
            snoozed.append(True)
            raise Snooze(3600)
        return current_job().receive("answer", int)

    job = nag.enqueue()
    shop.app.drain()

    async def use(own: Own) -> None:
        async with own.transaction():
            with shop.app.within(own.connection):
                sent = [job.signal("answer", n) if own.blocking else await job.asignal("answer", n) for n in (1, 2)]
        assert sent == [not late, False]

    on(use)
    job.retry()
    shop.app.drain()
    assert job.result() == 1


@pytest.mark.parametrize(("commits", "at_most_once"), [(True, False), (False, False), (True, True)])
def test_an_open_sender_postpones_the_timeout_and_locks_nothing(postgres_shop: Shop, commits: bool, at_most_once: bool) -> None:
    job = ask(postgres_shop, timeout=0, at_most_once=at_most_once).enqueue()
    with psycopg.connect(postgres_shop.url) as connection:
        assert job.signal("answer", 1, connection=connection)
        assert postgres_shop.app.run_one().kind == "snoozed"
        if not commits:
            connection.rollback()
    eventually(lambda: postgres_shop.app.drain() and job.refresh().status.final)
    assert job.status == ("succeeded" if commits else "failed")


def test_a_commit_wakes_an_idle_worker(postgres_shop: Shop) -> None:
    job = ask(postgres_shop).enqueue()
    postgres_shop.app.drain()
    with working(postgres_shop.app, poll=600):
        eventually(lambda: postgres_shop.app.workers()[0].asleep)
        with psycopg.connect(postgres_shop.url) as connection:
            job.signal("answer", 1, connection=connection)
        assert job.wait(30).result() == 1


def test_a_job_takes_a_signal_in_the_transaction_that_enqueues_it(postgres_shop: Shop) -> None:
    task = ask(postgres_shop)
    with psycopg.connect(postgres_shop.url) as connection, postgres_shop.app.within(connection):
        job = task.enqueue()
        job.signal("answer", 1)
    postgres_shop.app.drain()
    assert job.result() == 1


def test_a_signal_to_a_job_that_is_deleted_before_the_commit_is_deleted_too(postgres_shop: Shop) -> None:
    job = ask(postgres_shop).enqueue()
    with psycopg.connect(postgres_shop.url) as connection:
        job.signal("answer", 1, connection=connection)
        job.delete()
        with pytest.raises(JobNotFound):
            job.signal("other", connection=connection)
    postgres_shop.app.drain()
    assert postgres_shop.app.store.links(job.id, 10) == []


@on_drivers("sqlite3", "aiosqlite", "psycopg", "asyncpg")
def test_a_kept_signal_commits_and_rolls_back_with_the_transaction(shop: Shop, on: Callable[..., None]) -> None:
    job = ask(shop, timeout=0).enqueue()
    shop.app.drain()

    async def use(own: Own) -> None:
        async def send(value: int) -> bool:
            with shop.app.within(own.connection):
                return job.signal("answer", value, keep=True) if own.blocking else await job.asignal("answer", value, keep=True)

        with suppress(Undone):
            async with own.transaction():
                assert await send(1)
                raise Undone
        async with own.transaction():
            assert [await send(2), await send(3)] == [True, False]

    on(use)
    job.retry()
    shop.app.drain()
    assert job.result() == 2


@pytest.mark.slow
@on_drivers("sqlite3", "aiosqlite", "psycopg", "asyncpg")
def test_messages_and_their_ids_commit_and_roll_back_with_the_transaction(shop: Shop, on: Callable[..., None]) -> None:
    job = shop.app.task(name="two", keep_result=True)(lambda: [current_job().receive_next("turn") for _ in "ab"]).enqueue()
    shop.app.drain()

    async def use(own: Own) -> None:
        async def post(value: int, id: str) -> bool:
            with shop.app.within(own.connection):
                return job.post("turn", value, id) if own.blocking else await job.apost("turn", value, id)

        with suppress(Undone):
            async with own.transaction():
                assert await post(1, "a")
                raise Undone
        async with own.transaction():
            assert [await post(2, "a"), await post(3, "a"), await post(4, "b")] == [True, False, True]

    on(use)
    shop.app.drain()
    assert job.result() == [2, 4]


def test_a_post_from_a_snapshot_that_lacks_earlier_messages_is_refused(postgres_shop: Shop) -> None:
    @postgres_shop.app.task(keep_result=True)
    def read() -> list[str]:
        first = current_job().receive_next("turn", str)
        current_job().receive("go")
        return [first, *(current_job().receive_next("turn", str) for _ in "bc")]

    job = read.enqueue()
    with psycopg.connect(postgres_shop.url) as connection:
        connection.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
        connection.execute("select 1")
        job.post("turn", "a")
        job.post("turn", "b")
        postgres_shop.app.drain()
        with pytest.raises(Exception, match="could not serialize"):
            job.post("turn", "c", connection=connection)
        connection.rollback()
        job.post("turn", "c", connection=connection)
    job.signal("go")
    postgres_shop.app.drain()
    assert job.result() == ["a", "b", "c"]
