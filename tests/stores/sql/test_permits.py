"""Permit records stay few and are pruned, and stale ones do not affect the count of running jobs."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from urllib.parse import unquote

import psycopg
import pytest
from psycopg import sql

from rota.rules.limits import Limit
from rota.rules.limits.sizes import Concurrency
from rota.stores.base import Store
from rota.testing.contract.helpers import NOW, put
from rota.testing.contract.limits.helpers import MAIL, ONE, admit, admit_all, completion_of, job, join_worker, mail

pytestmark = pytest.mark.parametrize("store_url", ["sqlite", "postgres"], indirect=True)

HOUR = 3_600_000_000


def notes(url: str) -> int:
    """How many there are."""
    if url.startswith("sqlite"):
        with closing(sqlite3.connect(url.removeprefix("sqlite:///"))) as connection:
            return len(connection.execute("select 1 from rota_places").fetchall())
    database, schema = url.split("&schema=")
    with psycopg.connect(database) as postgres:
        return len(postgres.execute(sql.SQL("select 1 from {}.rota_places").format(sql.Identifier(unquote(schema)))).fetchall())


@pytest.mark.parametrize(("size", "jobs", "enough"), [(40, 600, 4), (1_000_000, 1_500, 70)])
@pytest.mark.slow
@pytest.mark.full(unless="40-600")
def test_permit_records_do_not_grow_with_the_number_of_finished_jobs(
    store: Store, store_url: str, size: int, jobs: int, enough: int
) -> None:
    limits = mail(concurrency=size)
    worker = join_worker(store)
    put(store, *(job() for _ in range(jobs)))
    most = 0
    while claims := admit_all(store, worker, limits, slots=15):
        store.finish(worker, [completion_of(claimed) for claimed in claims], now=NOW)
        most = max(most, notes(store_url))
    assert most <= enough


def test_permit_records_are_pruned_with_their_partitions(store: Store, store_url: str) -> None:
    worker = join_worker(store)
    put(store, job(), job())
    [claimed] = admit(store, worker, ONE).claimed
    store.prune({}, limit=100, now=NOW + HOUR)
    assert notes(store_url) == 1
    store.finish(worker, [completion_of(claimed)], now=NOW)
    [second] = admit_all(store, worker, ONE)
    store.finish(worker, [completion_of(second)], now=NOW)
    store.prune({}, limit=100, now=NOW + HOUR)
    assert (notes(store_url), store.partitions()) == (0, [])


def test_pruning_keeps_up_with_many_new_keys(store: Store, store_url: str) -> None:
    """Each key creates a partition, and a worker may see thousands a second."""
    limits = mail(concurrency=Limit(1, key=lambda tenant: tenant))
    worker = join_worker(store)
    put(store, *(job(arguments={"tenant": tenant}) for tenant in range(90)))
    claims = admit_all(store, worker, limits, slots=90)
    store.finish(worker, [completion_of(claimed) for claimed in claims], now=NOW)
    assert (len(claims), notes(store_url)) == (90, 90)
    store.prune({}, limit=1, now=NOW + HOUR)
    assert notes(store_url) == 0


def test_a_lowered_limit_counts_only_the_jobs_that_are_still_running(store: Store) -> None:
    limits = mail(concurrency=1_000)
    worker = join_worker(store)
    put(store, *(job() for _ in range(40)))
    first = admit(store, worker, limits, slots=30).claimed
    assert len(first) == 30
    store.finish(worker, [completion_of(claimed) for claimed in first[3:]], now=NOW)
    store.set_limit(MAIL, Concurrency(5), now=NOW)
    found = admit(store, worker, limits, slots=30)
    assert (len(found.claimed), found.held) == (2, 8)
    store.set_limit(MAIL, Concurrency(6), now=NOW)
    assert len(admit_all(store, worker, limits)) == 1


def test_permits_of_jobs_that_ended_elsewhere_are_not_counted_near_the_limit(store: Store) -> None:
    """A lost worker gives nothing back itself."""
    limits = mail(concurrency=20)
    worker = join_worker(store)
    other = join_worker(store)
    put(store, *(job() for _ in range(40)))
    assert len(admit_all(store, worker, limits, slots=20)) == 20
    assert admit_all(store, other, limits) == []
    store.leave(worker, now=NOW)
    assert len(admit_all(store, other, limits)) == 20
