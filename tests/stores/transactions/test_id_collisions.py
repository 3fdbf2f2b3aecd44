"""A new job that has the id of a different one is refused, on the caller's connection and from coroutines."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

import pytest

from rota._utils.ids import new_id
from rota.app.batcher import AsyncBatcher
from rota.errors import StoreError
from rota.model import Inserted, NewJob
from rota.stores.transactions.enqueue import ainsert, insert
from stores.transactions.conftest import Shop
from stores.transactions.drivers import Own, on_drivers


def receipt(id: str, number: int) -> NewJob:
    return NewJob(id, "send_receipt", "default", f'{{"order_id":{number}}}')


@pytest.mark.parametrize("others", [0, 2])
@on_drivers(
    "sqlite3",
    "aiosqlite",
    "psycopg",
    "psycopg, autocommit",
    "psycopg, async",
    "asyncpg",
    "SQLAlchemy Session, sqlite3",
    "SQLAlchemy AsyncSession, asyncpg",
    "Django, psycopg",
)
@pytest.mark.slow(unless="sqlite|^psycopg.*2")
def test_a_collision_adds_nothing_even_if_the_caller_commits(shop: Shop, on: Callable[..., None], others: int) -> None:
    store = shop.app.store
    stored, taken = receipt(new_id(), 1), receipt(new_id(), 2)
    store.insert([stored, taken])
    jobs = [*([stored] if others else []), *(receipt(new_id(), 9) for _ in range(others)), receipt(taken.id, 9)]

    async def use(own: Own) -> None:
        async with own.transaction():
            await own.run(shop.order(3))
            await own.enqueue(shop.send_receipt.using(connection=own.connection), 3)
            with pytest.raises(StoreError, match=f"{taken.id} already belongs to a different job"):
                if own.blocking:
                    insert(own.connection, jobs, lambda: store, lambda: None)
                else:
                    await ainsert(own.connection, jobs, lambda: asyncio.sleep(0, store), lambda: None)

    on(use)
    assert shop.found() == ([3], [1, 2, 3])


def test_a_collision_fails_only_its_own_coroutine(postgres_shop: Shop) -> None:
    store = postgres_shop.app.store
    taken = new_id()
    store.insert([receipt(taken, 0)])
    jobs = [receipt(taken if number == 20 else new_id(), number) for number in range(1, 21)]
    batcher = AsyncBatcher(store.insert)

    async def enqueue() -> list[Inserted | BaseException]:
        return await asyncio.gather(*map(batcher.insert, jobs), return_exceptions=True)

    *added, refused = asyncio.run(enqueue())
    batcher.close()
    assert added == [Inserted(job.id) for job in jobs[:-1]]
    assert isinstance(refused, StoreError)
    assert postgres_shop.found() == ([], list(range(20)))
