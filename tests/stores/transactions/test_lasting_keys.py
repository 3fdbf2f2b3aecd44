"""Lasting keys in a caller's transaction that stays open, or commits after an error."""

from __future__ import annotations

import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import psycopg
import pytest

from rota import StoreError
from stores.transactions.conftest import Shop
from stores.transactions.drivers import path_of
from support.workers import eventually


def test_a_commit_after_a_failed_insert_leaves_the_key_free(sqlite_shop: Shop) -> None:
    once = sqlite_shop.send_receipt.using(key="k", key_until="forever")
    with closing(sqlite3.connect(path_of(sqlite_shop.url))) as own:
        own.execute("create temp trigger full before insert on rota_jobs begin select raise(abort, 'no'); end")
        own.execute(sqlite_shop.order(7))
        with pytest.raises(StoreError):
            once.using(connection=own).enqueue(7)
        own.commit()
    assert not once.enqueue(8).existed
    assert sqlite_shop.found() == ([7], [8])


@pytest.mark.parametrize("commits", [True, False])
def test_another_producer_waits_to_learn_whether_the_key_is_taken(postgres_shop: Shop, commits: bool) -> None:
    once = postgres_shop.send_receipt.using(key="k", key_until="forever")
    with ThreadPoolExecutor(1) as pool, psycopg.connect(postgres_shop.url) as own:
        once.using(connection=own).enqueue(7)
        second = pool.submit(once.enqueue, 8)
        eventually(lambda: own.execute("select from pg_locks where not granted").fetchall())
        own.commit() if commits else own.rollback()
        assert second.result().existed is commits
    assert postgres_shop.found() == ([], [7 if commits else 8])


def test_a_duplicate_in_an_open_transaction_blocks_no_other_producer(postgres_shop: Shop) -> None:
    once = postgres_shop.send_receipt.using(key="k", key_until="forever")
    first = once.enqueue(7)
    with psycopg.connect(postgres_shop.url) as own:
        assert once.using(connection=own).enqueue(8) == once.enqueue(9) == first
        assert postgres_shop.app.release_key("send_receipt", "k") is not None
