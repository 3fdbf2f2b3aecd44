"""Permits that workers of earlier releases count in `rota_tallies`, without a row per job, still count."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from psycopg import sql

from rota.admin import limit_jobs
from rota.model import Claimed
from rota.stores.base import Store
from rota.testing.contract.helpers import LEASE, NOW, claim, put, running
from rota.testing.contract.limits.helpers import MAIL, admit_all, job, join_worker, mail, running_and_held
from support.postgres_servers import PostgresServer
from support.postgres_tables import table


@pytest.fixture
def store_url(postgres_server: PostgresServer) -> Iterator[str]:
    with postgres_server.tables() as url:
        yield url


def claim_counted(store: Store, url: str, jobs: int) -> tuple[str, list[Claimed]]:
    """Claim as an earlier release does under a limit that is far from full."""
    worker = join_worker(store, limits=[("mail", MAIL)])
    claimed = claim(store, worker, jobs)
    with table(url, "rota_tallies") as (postgres, tallies):
        postgres.execute(sql.SQL("insert into {} values (%s, '', %s, %s)").format(tallies), [MAIL, f"{worker}/1", jobs])
        postgres.commit()
    return worker, claimed


def test_counted_permits_are_taken_for_every_worker(store: Store, store_url: str) -> None:
    put(store, *(job() for _ in range(10)))
    claim_counted(store, store_url, 3)
    assert len(admit_all(store, join_worker(store), mail(concurrency=5))) == 2
    assert running_and_held(store, MAIL) == (5, 5)


@pytest.mark.parametrize("end", ["left", "lost"])
def test_counted_permits_end_with_their_worker(store: Store, store_url: str, end: str) -> None:
    put(store, *(job() for _ in range(3)))
    worker, _ = claim_counted(store, store_url, 3)
    running(store, join_worker(store, lease=2 * LEASE))
    if end == "left":
        store.leave(worker, now=NOW)
    else:
        store.lost(10, now=NOW + LEASE)
    assert len(admit_all(store, join_worker(store, now=NOW + LEASE), mail(concurrency=3), now=NOW + LEASE)) == 3


def test_jobs_whose_permits_are_only_counted_are_listed_as_holders(store: Store, store_url: str) -> None:
    put(store, *(job() for _ in range(3)))
    _, claimed = claim_counted(store, store_url, 2)
    assert claim(store, join_worker(store))
    assert {row.id for row in limit_jobs(store, MAIL).running} == {each.id for each in claimed}
