"""On Postgres, a transaction locks exactly the sequences that it adds to, however many they are."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from typing import Any

import psycopg
import pytest
from psycopg.sql import SQL, Identifier

from rota import Job, Transition
from rota.admin import where
from rota.errors import StoreUnavailable
from rota.stores.sql.retention import store as retention
from stores.transactions.conftest import SCHEMA, Shop
from support.workers import eventually

pytestmark = pytest.mark.slow

IMPATIENT = "-c lock_timeout=100ms"
MANY = 101


def fan_out(shop: Shop, connection: object, tenant: str, sequences: int) -> list[Job[Any]]:
    with shop.app.together():
        return [shop.send_receipt.using(connection=connection, sequence=f"{tenant}{n}").enqueue(n) for n in range(sequences)]


def test_a_large_call_delays_only_its_own_sequences(postgres_shop: Shop) -> None:
    shop = postgres_shop
    with psycopg.connect(shop.url) as first, psycopg.connect(shop.url, options=IMPATIENT) as second:
        fan_out(shop, first, "north", MANY)
        fan_out(shop, second, "south", MANY)
        with pytest.raises(StoreUnavailable, match="lock"):
            fan_out(shop, second, "north", 1)


def test_a_bulk_retry_does_not_wait_for_another_sequence(postgres_shop: Shop) -> None:
    shop = postgres_shop
    jobs = fan_out(shop, connection=None, tenant="north", sequences=MANY)
    for job in jobs:
        job.cancel()
    with psycopg.connect(shop.url) as other, psycopg.connect(shop.url, options=IMPATIENT) as own:
        fan_out(shop, other, "south", 1)
        with shop.app.within(own):
            shop.app.change_all(Transition.RETRY, where(status="cancelled"))
    assert len(shop.app.jobs(status="queued", limit=1_000)) == MANY + 1


def test_more_sequences_take_no_more_entries_in_the_lock_table(postgres_shop: Shop) -> None:
    shop = postgres_shop
    with psycopg.connect(shop.url) as connection:
        counts = set()
        for tenant in "abc":
            fan_out(shop, connection, tenant, MANY)
            counts.update(connection.execute("select count(*) from pg_locks where pid = pg_backend_pid()"))
    assert len(counts) == 1


def test_a_loop_over_sorted_names_does_not_deadlock_with_a_call_that_has_them_all(postgres_shop: Shop) -> None:
    shop = postgres_shop
    first, *others = sorted(["account:10", "account:9", "Zoe", "alice", "émile", "zora", "_", "a b"])

    def enqueue_together() -> None:
        with psycopg.connect(shop.url) as other, shop.app.together():
            for name in reversed([first, *others]):
                shop.send_receipt.using(connection=other, sequence=name).enqueue(2)

    with ThreadPoolExecutor(1) as pool, psycopg.connect(shop.url, options=IMPATIENT) as loop:
        shop.send_receipt.using(connection=loop, sequence=first).enqueue(1)
        together = pool.submit(enqueue_together)
        eventually(lambda: loop.execute("select 1 from pg_locks where not granted").fetchall())
        for name in others:
            shop.send_receipt.using(connection=loop, sequence=name).enqueue(1)
    together.result()
    assert sorted(shop.found()[1]) == [1] * 8 + [2] * 8


def test_pruning_deletes_the_rows_of_unlocked_sequences(postgres_shop: Shop, monkeypatch: pytest.MonkeyPatch) -> None:
    shop = postgres_shop
    shop.app.store.prune({}, limit=1)  # the rows of earlier tests
    fan_out(shop, connection=None, tenant="north", sequences=6)
    monkeypatch.setattr(retention, "_SEQUENCE_LOCK_BATCH", 2)
    with psycopg.connect(shop.url) as connection:
        fan_out(shop, connection, "north", 1)
        shop.app.store.prune({}, limit=1)
        left = connection.execute(SQL("select name from {}.rota_sequence_locks").format(Identifier(SCHEMA)))
        assert left.fetchall() == [("north0",)]
