"""When several transactions enqueue with one unique key, the later ones wait for the first to end."""

from __future__ import annotations

import sqlite3
import threading
from contextlib import closing

import psycopg
import pytest

from stores.transactions.conftest import Shop
from stores.transactions.drivers import path_of
from support.workers import eventually


def test_an_enqueue_waits_for_the_open_transaction_that_took_its_key(postgres_shop: Shop) -> None:
    enqueued = []

    def other() -> None:
        enqueued.append(postgres_shop.send_receipt.using(key="k").enqueue(2))

    for number, end in ((1, "rollback"), (3, "commit")):
        thread = threading.Thread(target=other)
        with psycopg.connect(postgres_shop.url) as connection:
            mine = postgres_shop.send_receipt.using(connection=connection, key=f"k{number}").enqueue(number)
            assert not mine.existed
            held = postgres_shop.send_receipt.using(connection=connection, key="k").enqueue(number)
            if end == "rollback":
                thread.start()
                with psycopg.connect(postgres_shop.url, autocommit=True) as admin:
                    waiting = "select count(*) from pg_locks where not granted"
                    eventually(lambda: admin.execute(waiting).fetchone() == (1,))  # noqa: B023  # it is called in this round
                connection.rollback()
                thread.join()
                assert not enqueued[0].existed
            else:
                assert (held, held.existed) == (enqueued[0], True)


@pytest.mark.parametrize("kind", ["sqlite", "postgres"])
@pytest.mark.slow
def test_only_one_of_many_concurrent_transactions_gets_the_key(kind: str, request: pytest.FixtureRequest) -> None:
    shop: Shop = request.getfixturevalue(f"{kind}_shop")
    rounds, threads = 15, 6
    barrier = threading.Barrier(threads)
    enqueued: list[tuple[int, str, bool]] = []

    def enqueue() -> None:
        with (
            psycopg.connect(shop.url)
            if kind == "postgres"
            else closing(sqlite3.connect(path_of(shop.url), timeout=30)) as connection
        ):
            for number in range(rounds):
                barrier.wait()
                if kind == "sqlite":
                    connection.execute("begin immediate")
                job = shop.send_receipt.using(connection=connection, key=f"round {number}").enqueue(number)
                connection.commit()
                enqueued.append((number, job.id, job.existed))

    running = [threading.Thread(target=enqueue) for _ in range(threads)]
    for thread in running:
        thread.start()
    for thread in running:
        thread.join()
    for number in range(rounds):
        mine = [(job, existed) for found, job, existed in enqueued if found == number]
        assert len(mine) == threads
        assert len({job for job, _ in mine}) == 1
        assert [existed for _, existed in mine].count(False) == 1
    assert shop.found() == ([], list(range(rounds)))
