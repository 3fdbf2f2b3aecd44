"""Jobs of open transactions are seen by assertions on their own connections."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Iterator
from pathlib import Path

import aiosqlite
import psycopg
import pytest

from rota.errors import ConfigError
from rota.testing import (
    aassert_enqueued,
    aassert_not_enqueued,
    aassert_nothing_enqueued,
    aenqueued,
    assert_enqueued,
    assert_not_enqueued,
    assert_nothing_enqueued,
    enqueued,
)
from support.stores import ready_url
from support.workflows import Flow
from testing.conftest import Shop


@pytest.fixture(params=["sqlite", "postgres"])
def own(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[tuple[Shop, sqlite3.Connection | psycopg.Connection]]:
    """A shop, and a connection of the test's own to its store's database."""
    with ready_url(request.param, request, tmp_path) as url:
        shop = Shop(url)
        shop.app.migrate()
        connection = sqlite3.connect(tmp_path / "jobs.db") if request.param == "sqlite" else psycopg.connect(_plain(url))
        yield shop, connection
        connection.close()
        shop.app.close()


def _plain(url: str) -> str:
    """The URL without what is Rota's own."""
    from urllib.parse import parse_qsl, urlencode, urlsplit, urlunsplit

    parts = urlsplit(url)
    return urlunsplit(parts._replace(query=urlencode([pair for pair in parse_qsl(parts.query) if pair[0] != "schema"])))


def test_a_job_of_an_open_transaction_is_seen_on_its_connection_alone(
    own: tuple[Shop, sqlite3.Connection | psycopg.Connection],
) -> None:
    shop, connection = own
    within = shop.send_receipt.using(connection=connection)
    within.enqueue(42)
    assert_enqueued(within, 42)
    with shop.app.within(connection):
        job = assert_enqueued(shop.send_receipt, 42)
        assert enqueued(shop.app, task=shop.send_receipt, status="queued") == [job]
        assert enqueued(shop.app, status="failed") == []
        with pytest.raises(AssertionError, match="expected no jobs, found 1 job"):
            assert_nothing_enqueued(shop.app)
    assert_not_enqueued(shop.send_receipt, 42)
    connection.rollback()
    assert_not_enqueued(within, 42)
    assert_nothing_enqueued(shop.app)
    within.enqueue(43)
    connection.commit()
    assert_enqueued(shop.send_receipt, 43)


def test_parents_are_read_through_the_connection(own: tuple[Shop, sqlite3.Connection | psycopg.Connection]) -> None:
    shop, connection = own
    square = Flow(shop.app).square
    with shop.app.within(connection):
        one, other = square.enqueue(1), square.enqueue(2)
        job = square.using(after=other).enqueue(one.output)
        assert assert_enqueued(square.using(after=other), one.output) == job
        assert_not_enqueued(square, other.output)


def test_async_assertions_see_the_jobs_of_an_async_connection(tmp_path: Path) -> None:
    shop = Shop(f"sqlite:///{tmp_path / 'jobs.db'}")
    shop.app.migrate()

    async def check() -> None:
        async with aiosqlite.connect(tmp_path / "jobs.db") as connection:
            within = shop.send_receipt.using(connection=connection)
            await within.aenqueue(42)
            await aassert_enqueued(within, 42)
            await aassert_not_enqueued(shop.send_receipt, 42)
            await aassert_nothing_enqueued(shop.app)
            async with shop.app.within(connection):
                assert await aenqueued(shop.app) == await aenqueued(shop.app, task=within) != []
                with pytest.raises(AssertionError, match="expected no jobs, found 1 job"):
                    await aassert_nothing_enqueued(shop.app)
            with pytest.raises(ConfigError, match="await"):
                assert_enqueued(within, 42)
            await connection.rollback()

    asyncio.run(check())
    assert_nothing_enqueued(shop.app)
    shop.app.close()
