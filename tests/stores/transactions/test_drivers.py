"""With every driver, a job commits or rolls back with the caller's transaction."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

import pytest

from rota import ArgumentsError, ConfigError, State
from stores.transactions.conftest import Shop, argument
from stores.transactions.drivers import Own, Undone, on_drivers
from support.app_helpers import WORDS
from support.stores import MAIN_DRIVERS
from support.workers import eventually, working

pytestmark = pytest.mark.slow

On = Callable[..., None]

SELDOM: dict[str, Any] = {"poll": 600.0, "lease": 1800.0}
"""Polls and heartbeats come long after a test's timeout, so only a notification can start a job."""


def test_a_commit_stores_the_job_with_the_callers_rows(shop: Shop, on: On) -> None:
    async def use(own: Own) -> None:
        async with own.transaction():
            await own.run(shop.order(7))
            job = await own.enqueue(shop.send_receipt.using(connection=own.connection), 7)
            assert (job.existed, shop.found()) == (False, ([], []))
        assert shop.found() == ([7], [7])
        assert (job.status, job.priority) == (State.QUEUED, 1)

    on(use)


@on_drivers(
    "sqlite3",
    "aiosqlite",
    "psycopg",
    "asyncpg",
    "SQLAlchemy Session, psycopg",
    "SQLAlchemy AsyncSession, asyncpg",
    "Django, psycopg",
)
def test_a_lasting_key_commits_and_rolls_back_with_its_job(shop: Shop, on: On) -> None:
    async def use(own: Own) -> None:
        once = shop.send_receipt.using(connection=own.connection, key="k", key_until="1h")
        with pytest.raises(Undone):
            async with own.transaction():
                await own.enqueue(once, 7)
                raise Undone
        async with own.transaction():
            first = await own.enqueue(once, 8)
            second = await own.enqueue(once, 9)
            assert (first.existed, second.existed, shop.app.lasting_keys()) == (False, True, [])
        assert shop.found() == ([], [8])
        first.delete()
        async with own.transaction():
            assert (await own.enqueue(once, 10)).id == first.id
        assert shop.found() == ([], [])

    on(use)


def test_a_rollback_discards_the_job_with_the_callers_rows(shop: Shop, on: On) -> None:
    async def use(own: Own) -> None:
        with pytest.raises(Undone):
            async with own.transaction():
                await own.run(shop.order(7))
                await own.enqueue(shop.send_receipt.using(connection=own.connection), 7)
                raise Undone
        assert shop.found() == ([], [])
        async with own.transaction():
            await own.enqueue(shop.send_receipt.using(connection=own.connection), 8)
        assert shop.found() == ([], [8])

    on(use)


@MAIN_DRIVERS
def test_rolling_back_a_savepoint_discards_its_jobs(shop: Shop, on: On) -> None:
    async def use(own: Own) -> None:
        to_send = shop.send_receipt.using(connection=own.connection)
        async with own.transaction():
            await own.enqueue(to_send, 1)
            with pytest.raises(Undone):
                async with own.savepoint():
                    await own.run(shop.order(2))
                    await own.enqueue(to_send, 2)
                    raise Undone
            async with own.savepoint():
                await own.run(shop.order(3))
                await own.enqueue(to_send, 3)
        assert shop.found() == ([3], [1, 3])

    on(use)


def test_a_savepoint_can_be_the_first_statement_of_a_transaction(shop: Shop, on: On) -> None:
    async def use(own: Own) -> None:
        to_send = shop.send_receipt.using(connection=own.connection)
        async with own.transaction():
            with pytest.raises(Undone):
                async with own.savepoint():
                    await own.enqueue(to_send, 1)
                    raise Undone
            await own.run(shop.order(2))
        assert shop.found() == ([2], [])

    on(use)


@on_drivers(
    "sqlite3",
    "aiosqlite",
    "psycopg",
    "asyncpg",
    "SQLAlchemy Session, psycopg",
    "SQLAlchemy AsyncSession, asyncpg",
    "Django, psycopg",
)
def test_a_key_is_held_by_jobs_outside_and_inside_of_the_transaction(shop: Shop, on: On) -> None:
    outside = shop.send_receipt.using(key="receipt:1").enqueue(1)

    async def use(own: Own) -> None:
        own_task = shop.send_receipt.using(connection=own.connection)
        async with own.transaction():
            first = await own.enqueue(own_task.using(key="receipt:1"), 1)
            second = await own.enqueue(own_task.using(key="receipt:2"), 2)
            third = await own.enqueue(own_task.using(key="receipt:2"), 3)
        assert (first, second.existed, third) == (outside, False, second)
        assert (first.existed, third.existed) == (True, True)
        assert shop.found() == ([], [1, 2])

    on(use)


@MAIN_DRIVERS
def test_enqueue_many_stores_its_jobs_with_their_options(shop: Shop, on: On) -> None:
    outside = shop.send_receipt.using(key="one").enqueue(0)

    async def use(own: Own) -> None:
        to_send = shop.send_receipt.using(connection=own.connection, priority=9, queue="mail", delay=3600, max_attempts=2)
        async with own.transaction():
            jobs = await own.enqueue_many(to_send, ((number,) for number in range(1, 4)))
            keyed = await own.enqueue_many(shop.send_receipt.using(connection=own.connection, key="one"), [(4,), (5,)])
        assert [argument(job) for job in jobs] == [1, 2, 3]
        assert {(job.priority, job.queue, job.status, job.max_attempts) for job in jobs} == {(9, "mail", State.SCHEDULED, 2)}
        assert [(job, job.existed) for job in keyed] == [(outside, True), (outside, True)]
        assert await own.enqueue_many(to_send, []) == []

    on(use)


@MAIN_DRIVERS
def test_enqueue_many_is_atomic_even_if_the_transaction_continues_after_its_error(shop: Shop, on: On) -> None:
    def calls() -> Iterator[tuple[object, ...]]:
        yield from ((number,) for number in range(2_100))  # more than go into one statement
        yield ("no number",)

    async def use(own: Own) -> None:
        async with own.transaction():
            with pytest.raises(ArgumentsError, match="call 2101"):
                await own.enqueue_many(shop.send_receipt.using(connection=own.connection), calls())
            await own.run(shop.order(1))
        assert shop.found() == ([1], [])
        async with own.transaction():
            many = ((number,) for number in range(2_100))
            await own.enqueue_many(shop.send_receipt.using(connection=own.connection), many)
        assert shop.found() == ([1], list(range(2_100)))

    on(use)


@on_drivers(
    "sqlite3",
    "aiosqlite",
    "psycopg",
    "asyncpg",
    "SQLAlchemy Session, psycopg",
    "SQLAlchemy AsyncSession, asyncpg",
    "Django, psycopg",
)
def test_every_enqueue_in_a_scope_uses_the_scopes_connection(shop: Shop, on: On) -> None:
    async def use(own: Own) -> None:
        with pytest.raises(Undone):
            async with own.transaction():
                with shop.app.within(own.connection):
                    await own.enqueue(shop.send_receipt, 1)
                    await own.enqueue(shop.app.named("other").using(priority=3), 2)
                    await own.enqueue_many(shop.app.named("other"), [(3,)])
                raise Undone
        assert shop.found() == ([], [])
        async with own.transaction(), shop.app.within(own.connection):
            await own.enqueue(shop.send_receipt, 1)
            await own.enqueue(shop.app.named("other"), 2)
            assert shop.found() == ([], [])
        assert shop.found() == ([], [1, 2])

    on(use)


@on_drivers("sqlite3", "aiosqlite", "psycopg", "asyncpg", "SQLAlchemy Session, psycopg", "Django, psycopg")
def test_a_sleeping_worker_starts_the_job_promptly_once_it_is_committed(shop: Shop, on: On) -> None:
    with working(shop.app, **SELDOM):
        eventually(lambda: shop.app.workers()[0].asleep)

        async def use(own: Own) -> None:
            async with own.transaction():
                job = await own.enqueue(shop.send_receipt.using(connection=own.connection), 7)
                assert shop.found() == ([], [])
            eventually(lambda: job.refresh().status is State.SUCCEEDED)

        on(use)


@MAIN_DRIVERS
def test_a_connection_to_another_database_is_refused_and_stays_usable(shop: Shop, on: On, driver: tuple[str, str]) -> None:
    if "Django" in driver[1]:  # it has the store wait for its commit: see test_django.py
        return
    both = r"the connection leads to .*(elsewhere\.db|template1).*, but the store is in .*(shop\.db|database db)"

    async def use(own: Own) -> None:
        async with own.transaction():
            with pytest.raises(ConfigError, match=both):
                await own.enqueue(shop.send_receipt.using(connection=own.connection), 7)
            await own.run("create temporary table still_working (number integer)")
        assert shop.found() == ([], [])

    on(use, shop.elsewhere)


@MAIN_DRIVERS
def test_mixing_sync_and_async_raises_an_error_that_names_the_right_method(shop: Shop, on: On) -> None:
    async def use(own: Own) -> None:
        task = shop.send_receipt.using(connection=own.connection)
        if own.blocking:
            with pytest.raises(ConfigError, match="would block the event loop: use enqueue instead of aenqueue"):
                await task.aenqueue(1)
            with pytest.raises(ConfigError, match="use enqueue_many instead of aenqueue_many"):
                await task.aenqueue_many([(1,)])
        else:
            with pytest.raises(ConfigError, match=r"is asynchronous: use `await .*aenqueue\(.*\)` instead of enqueue"):
                task.enqueue(1)
            with pytest.raises(ConfigError, match="instead of enqueue_many"), shop.app.within(own.connection):
                shop.send_receipt.enqueue_many([(1,)])
        assert shop.found() == ([], [])

    on(use)


@on_drivers(
    "sqlite3",
    "aiosqlite",
    "psycopg",
    "psycopg, async",
    "asyncpg",
    "SQLAlchemy Session, sqlite3",
    "SQLAlchemy Connection, pg8000",
    "SQLAlchemy AsyncSession, asyncpg",
    "Django, psycopg",
)
def test_queues_keys_and_arguments_are_stored_unchanged(shop: Shop, on: On) -> None:
    words = [word for word in WORDS if word != "*"]

    async def use(own: Own) -> None:
        async with own.transaction():
            task = shop.app.named("odd").using(connection=own.connection)
            jobs = [await own.enqueue(task.using(queue=word, key=word), word) for word in words]
            jobs += await own.enqueue_many(task.using(queue="many"), [(word,) for word in words])
            again = [await own.enqueue(task.using(queue=word, key=word), word) for word in words]
        assert again == jobs[: len(words)]
        assert [argument(job) for job in jobs] == [*words, *words]
        assert [(job.queue, job.key) for job in jobs[: len(words)]] == [(word, word) for word in words]

    on(use)
