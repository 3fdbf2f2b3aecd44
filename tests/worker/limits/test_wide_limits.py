"""Concurrency limits that are mostly far from full, so that workers prefetch under them."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from rota import Limit, Retry, Rota, current_job
from rota.model import State
from support.patience import PATIENCE
from support.postgres_servers import PostgresServer
from support.postgres_tables import table
from support.workers import eventually, working

pytestmark = pytest.mark.slow


@pytest.fixture
def store_url(postgres_server: PostgresServer) -> Iterator[str]:
    """Postgres, where a worker has several requests in flight."""
    with postgres_server.tables() as url:
        yield url


class Crowd:
    """Counts who is inside."""

    def __init__(self) -> None:
        self.now = self.most = 0
        self._lock = threading.Lock()

    @contextmanager
    def inside(self) -> Iterator[None]:
        with self._lock:
            self.now += 1
            self.most = max(self.most, self.now)
        try:
            yield
        finally:
            with self._lock:
                self.now -= 1


@pytest.fixture
def app(store_url: str) -> Iterator[Rota]:
    with Rota(store_url) as app:
        yield app


def all_free(app: Rota) -> bool:
    return all(partition.running == 0 for partition in app.store.partitions())


def test_prefetched_and_slow_jobs_together_keep_to_the_limit(app: Rota) -> None:
    crowd = Crowd()
    shared = Limit(40, name="shared")

    @app.task(concurrency=shared)
    def quick() -> None:
        with crowd.inside():
            pass

    @app.task(concurrency=shared)
    async def slow() -> None:
        import asyncio

        with crowd.inside():
            while crowd.most < 30:  # noqa: ASYNC110  # bodies on the loops of two workers
                await asyncio.sleep(0.01)
            await asyncio.sleep(0.05)

    jobs = [*quick.enqueue_many([()] * 400), *slow.enqueue_many([()] * 100), *quick.enqueue_many([()] * 400)]
    with working(app, concurrency=4), working(app, concurrency=50):
        assert {job.wait(PATIENCE).status for job in jobs} == {State.SUCCEEDED}
        eventually(lambda: all_free(app))
    assert 30 <= crowd.most <= 40


def test_a_lowered_limit_applies_at_once_to_workers_that_prefetch(app: Rota) -> None:
    crowd = Crowd()
    go = threading.Event()

    @app.task(concurrency=Limit(400, name="wide"))
    def wide(waits: bool) -> None:
        with crowd.inside():
            if waits:
                go.wait(PATIENCE)

    quick = wide.enqueue_many([(False,)] * 800)
    with working(app, concurrency=8):
        quick[0].wait(PATIENCE)
        app.set_limit("wide", 3)
        jobs = [*quick, *wide.enqueue_many([(True,)] * 10)]
        eventually(lambda: (crowd.now, app.stats().states[State.HELD]) == (3, 7), within=PATIENCE)
        assert crowd.now == 3
        go.set()
        assert {job.wait(PATIENCE).status for job in jobs} == {State.SUCCEEDED}


def test_a_cooldown_also_stops_workers_that_prefetch(app: Rota) -> None:
    @app.task(concurrency=400)
    def call(reports: bool) -> None:
        if reports:
            raise Retry(after=600, limit=True)

    jobs = call.enqueue_many([(number == 300,) for number in range(1_500)])
    with working(app, concurrency=2):
        eventually(jobs[300].attempts)
        cooling_at = app.store.health().now
        jobs.append(call.enqueue(False))
        eventually(lambda: jobs[-1].refresh().status is State.HELD and all_free(app))
    rows = app.store.get([job.id for job in jobs])
    assert max(row.claimed_at or 0 for row in rows if row.state is State.SUCCEEDED) <= cooling_at


@pytest.mark.parametrize("committed", [True, False])
def test_a_job_that_finishes_in_its_own_transaction_frees_its_permit(app: Rota, committed: bool) -> None:
    @app.task(concurrency=400)
    def wide() -> None: ...

    @app.task(concurrency=400, max_attempts=1)
    def within() -> None:
        with table(app.url, "rota_jobs") as (postgres, _):
            current_job().finish_within(postgres)
            if committed:
                postgres.commit()

    jobs = [*wide.enqueue_many([()] * 300), *within.enqueue_many([()] * 10), *wide.enqueue_many([()] * 300)]
    with working(app, concurrency=4):
        assert {job.wait(PATIENCE).status for job in jobs} == {State.SUCCEEDED}
        eventually(lambda: all_free(app))


def test_permits_taken_under_a_lost_worker_id_are_freed(app: Rota) -> None:
    @app.task(concurrency=400, max_attempts=50)
    def wide() -> None:
        time.sleep(0.0005)

    jobs = wide.enqueue_many([()] * 1_000)
    with working(app, concurrency=8, lease=3) as worker:
        jobs[0].wait(PATIENCE)
        former = worker.id
        app.store.leave(former)  # as one that takes it for dead does
        eventually(lambda: worker.id != former)
        assert {job.wait(PATIENCE).status for job in jobs} == {State.SUCCEEDED}
        eventually(lambda: all_free(app))
