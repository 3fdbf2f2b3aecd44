"""AUTOCOMMIT is recognised without `Dialect.detect_autocommit_setting`, which SQLAlchemy added in 2.0.43."""

from __future__ import annotations

import asyncio

import pytest
from sqlalchemy.engine import Dialect

from rota.errors import ArgumentsError
from stores.transactions.conftest import Shop
from stores.transactions.drivers import an_async_engine, an_engine

MANY = [(number,) for number in range(2_100)]
"""More jobs than one statement takes, so the insert needs a savepoint."""


def remove_detection(dialect: Dialect, monkeypatch: pytest.MonkeyPatch) -> None:
    for kind in type(dialect).__mro__:
        if "detect_autocommit_setting" in vars(kind):
            monkeypatch.delattr(kind, "detect_autocommit_setting")


@pytest.mark.parametrize("name", ["psycopg", "pg8000"])
@pytest.mark.slow
def test_a_large_batch_is_atomic_under_autocommit(postgres_shop: Shop, name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    with an_engine(postgres_shop.url, name, isolation_level="AUTOCOMMIT") as engine, engine.connect() as connection:
        remove_detection(engine.dialect, monkeypatch)
        task = postgres_shop.send_receipt.using(connection=connection)
        with pytest.raises(ArgumentsError):
            task.enqueue_many([*MANY, ()])
        task.enqueue_many(MANY)
        assert len(postgres_shop.found()[1]) == len(MANY)


@pytest.mark.parametrize("name", ["psycopg", "asyncpg"])
@pytest.mark.slow
def test_a_large_async_batch_is_atomic_under_autocommit(
    postgres_shop: Shop, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def main() -> None:
        async with an_async_engine(postgres_shop.url, name) as engine, engine.connect() as connection:
            remove_detection(engine.dialect, monkeypatch)
            await connection.execution_options(isolation_level="AUTOCOMMIT")
            task = postgres_shop.send_receipt.using(connection=connection)
            with pytest.raises(ArgumentsError):
                await task.aenqueue_many([*MANY, ()])
            await task.aenqueue_many(MANY)

    asyncio.run(main())
    assert len(postgres_shop.found()[1]) == len(MANY)
