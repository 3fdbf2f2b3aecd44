"""Messages that start their jobs, in the caller's transaction."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Any

import psycopg
import pytest

from rota import current_job
from stores.transactions.conftest import Shop
from stores.transactions.drivers import Own, Undone, on_drivers
from support.stores import MAIN_DRIVERS

pytestmark = [pytest.mark.slow, MAIN_DRIVERS]


def reader(shop: Shop, read: list[int], **options: Any) -> Any:
    """Return a task whose jobs read one message each."""
    return shop.app.task(name="one", **options)(lambda: read.append(current_job().receive_next("n", int))).using(key="ada")


@on_drivers("sqlite3", "aiosqlite", "psycopg", "asyncpg", "SQLAlchemy Connection, psycopg", "SQLAlchemy Connection, pg8000")
def test_the_job_the_message_and_its_id_roll_back_together(shop: Shop, on: Callable[..., None]) -> None:
    task = reader(shop, read := list[int]())

    async def use(own: Own) -> None:
        async def post(value: int, id: str) -> bool:
            joined = task.using(connection=own.connection)
            return (joined.post("n", value, id) if own.blocking else await joined.apost("n", value, id)) is not None

        with suppress(Undone):
            async with own.transaction():
                assert await post(1, "a")
                raise Undone
        assert shop.app.jobs() == []
        async with own.transaction():
            assert [await post(2, "a"), await post(3, "a"), await post(4, "b")] == [True, False, True]

    on(use)
    shop.app.drain()
    assert read == [2, 4]


@pytest.mark.parametrize("keep", [None, 0])
def test_a_message_that_is_committed_after_its_job_has_succeeded_gets_a_new_job(postgres_shop: Shop, keep: int | None) -> None:
    task = reader(postgres_shop, read := list[int](), keep_succeeded=keep)
    first = task.post("n", 1)
    with psycopg.connect(postgres_shop.url) as connection:
        assert task.using(connection=connection).post("n", 2).id == first.id
        postgres_shop.app.drain()
        assert read == [1]
    task.post("n", 3)
    postgres_shop.app.drain()
    assert read == [1, 2, 3]


def test_an_open_enqueue_under_the_key_delays_the_hand_over_but_not_the_worker(postgres_shop: Shop) -> None:
    app = postgres_shop.app
    task = reader(postgres_shop, read := list[int]())
    first = task.post("n", 1)
    with psycopg.connect(postgres_shop.url) as sender, psycopg.connect(postgres_shop.url) as enqueuer:
        task.using(connection=sender).post("n", 2)
        app.drain()
        second = task.using(connection=enqueuer).enqueue()
        sender.commit()
        app.store.promote(10)
        assert [job.id for job in app.jobs()] == [first.id]
    app.drain()
    assert (read, second.refresh().status) == ([1, 2], "succeeded")


def test_a_job_that_finishes_in_its_transaction_passes_unread_messages_to_the_next_job(postgres_shop: Shop) -> None:
    read = []

    @postgres_shop.app.task
    def one() -> None:
        read.append(current_job().receive_next("n", int))
        with psycopg.connect(postgres_shop.url) as connection:
            current_job().finish_within(connection)

    for value in (1, 2):
        one.using(key="ada").post("n", value)
    postgres_shop.app.drain()
    assert read == [1, 2]
