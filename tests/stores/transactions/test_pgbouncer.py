"""Transactional enqueue works when either the caller or the store connects through PgBouncer."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

import asyncpg
import psycopg
import pytest

from rota import Rota, StoreUnavailable
from stores.transactions.conftest import SCHEMA, Shop
from stores.transactions.test_declared import Work
from stores.transactions.test_guarantees import check_a_running_query_ends
from support.pgbouncer import Bouncer, running_pgbouncer

if TYPE_CHECKING:
    from support.postgres_servers import PostgresServer

pytestmark = pytest.mark.slow


@pytest.fixture
def bouncer(postgres_server: PostgresServer, postgres_tables: str) -> Iterator[Bouncer]:
    with running_pgbouncer(postgres_server.directory, default_pool_size=2) as bouncer:
        yield bouncer


@pytest.fixture
def pooled(bouncer: Bouncer, postgres_shop: Shop) -> str:
    """The URL of the shop's database through the pooler."""
    return urlsplit(bouncer.url())._replace(path=urlsplit(postgres_shop.url).path).geturl()


def test_psycopg_enqueues_in_a_transaction_through_a_pooler(postgres_shop: Shop, pooled: str) -> None:
    for number in range(3):
        with psycopg.connect(pooled, prepare_threshold=None) as connection:
            postgres_shop.send_receipt.using(connection=connection).enqueue(number)
            assert len(postgres_shop.found()[1]) == number
    with psycopg.connect(pooled, prepare_threshold=None) as connection:
        postgres_shop.send_receipt.using(connection=connection).enqueue(9)
        connection.rollback()
    assert postgres_shop.found() == ([], [0, 1, 2])


def test_a_sequence_is_locked_through_a_pooler_until_the_commit(postgres_shop: Shop, pooled: str) -> None:
    task = postgres_shop.send_receipt.using(sequence="s")
    with psycopg.connect(pooled, prepare_threshold=None) as first, psycopg.connect(pooled, prepare_threshold=None) as second:
        head = task.using(connection=first).enqueue(1)
        second.execute("set local lock_timeout = '100ms'")
        with pytest.raises(StoreUnavailable, match="lock"):
            task.using(connection=second).enqueue(2)
        second.rollback()
        first.commit()
        successor = task.using(connection=second).enqueue(2)
    assert [link.parent for link in postgres_shop.app.store.links(successor.id, 10)] == [head.id]


def test_asyncpg_enqueues_in_a_transaction_through_a_pooler(postgres_shop: Shop, pooled: str) -> None:
    async def main() -> None:
        connection = await asyncpg.connect(pooled, statement_cache_size=0)
        async with connection.transaction():
            await postgres_shop.send_receipt.using(connection=connection).aenqueue_many([(1,), (2,)])
        await connection.close()

    asyncio.run(main())
    assert postgres_shop.found() == ([], [1, 2])


def test_an_interruption_ends_only_its_own_session(postgres_shop: Shop, pooled: str) -> None:
    postgres_shop.url = pooled
    with psycopg.connect(pooled) as other:
        other.execute(postgres_shop.order(2))
        check_a_running_query_ends(Work(postgres_shop, ("postgres", "psycopg"), postgres_shop.app))
    assert postgres_shop._look("select number from orders") == [(2,)]


def test_a_store_behind_a_pooler_accepts_a_direct_connection(postgres_shop: Shop, pooled: str) -> None:
    with Rota(pooled, schema=SCHEMA, pooler=True) as app, psycopg.connect(postgres_shop.url) as connection:
        app.named("send_receipt").using(connection=connection).enqueue(1)
        connection.commit()
    assert postgres_shop.found() == ([], [1])
