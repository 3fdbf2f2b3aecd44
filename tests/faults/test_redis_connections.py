"""A process opens few connections to Redis and leaks none, however many threads, coroutines and workers it has."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

from rota import Limit, Rota, State
from support.redis_servers import RedisServer, serving
from support.workers import eventually, working

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]

THREADS, COROUTINES, EACH = 50, 200, 10
MOST = 4
"""What an app opens at once, unless it is told otherwise."""
FEWEST, OF_A_WORKER = 3, 2 + MOST
"""What a worker holds: two for claims and notifications, and as many more as its background threads have used at once."""
IN_ALL = MOST + 3 * OF_A_WORKER


@pytest.fixture
def disposable_redis() -> Iterator[RedisServer]:
    with serving(appendonly="no") as server:
        yield server


@contextmanager
def watched(server: RedisServer) -> Iterator[list[int]]:
    """How many clients there were, each time that somebody looked until the end of the block."""
    seen: list[int] = []
    over = threading.Event()

    def look() -> None:
        while not over.wait(0.002):
            seen.append(len(server.clients()))

    watcher = threading.Thread(target=look)
    watcher.start()
    try:
        yield seen
    finally:
        over.set()
        watcher.join()


def test_threads_and_coroutines_share_a_few_connections_alongside_those_of_workers(disposable_redis: RedisServer) -> None:
    assert disposable_redis.clients() == {}
    with Rota(disposable_redis.url()) as app:

        @app.task
        def plain(number: int) -> None: ...

        @app.task(concurrency=Limit(3))
        async def narrow(number: int) -> None: ...

        async def enqueue_and_look() -> list[str]:
            jobs = await asyncio.gather(*(plain.aenqueue(number) for number in range(COROUTINES)))
            await asyncio.gather(*(job.arefresh() for job in jobs))
            return [job.id for job in jobs]

        def enqueue_and_wait(number: int) -> list[str]:
            jobs = [(plain, narrow)[number % 2].enqueue(each) for each in range(EACH)]
            return [job.wait(60).id for job in jobs]

        with (
            watched(disposable_redis) as seen,
            working(app, concurrency=16),
            working(app),
            working(app),
            ThreadPoolExecutor(THREADS) as pool,
        ):
            waiting = pool.map(enqueue_and_wait, range(THREADS))
            ids = asyncio.run(enqueue_and_look())
            ids += [id for each in waiting for id in each]
            eventually(lambda: app.stats().states[State.SUCCEEDED] == THREADS * EACH + COROUTINES)
            eventually(lambda: len(disposable_redis.clients()) <= IN_ALL)
        assert len(set(ids)) == THREADS * EACH + COROUTINES
        assert 3 * FEWEST <= max(seen) <= IN_ALL
        eventually(lambda: len(disposable_redis.clients()) <= MOST)
    eventually(lambda: disposable_redis.clients() == {})


def test_an_idle_worker_holds_three_to_six_connections_and_an_enqueuing_app_one(
    disposable_redis: RedisServer,
) -> None:
    with Rota(disposable_redis.url()) as app:

        @app.task
        def plain() -> None: ...

        plain.enqueue()
        assert len(disposable_redis.clients()) == 1
        with working(app, concurrency=100):
            eventually(lambda: app.stats().states[State.SUCCEEDED] == 1)
            eventually(lambda: len(disposable_redis.clients()) >= 1 + FEWEST)
            assert len(disposable_redis.clients()) <= 1 + OF_A_WORKER
    eventually(lambda: disposable_redis.clients() == {})


def test_max_size_bounds_the_number_of_connections(disposable_redis: RedisServer) -> None:
    """Also for apps that are opened and closed again and again."""
    for most in (1, 2, 7):
        with (
            Rota(disposable_redis.url(), max_size=most) as app,
            watched(disposable_redis) as seen,
            ThreadPoolExecutor(30) as pool,
        ):
            list(pool.map(lambda _, app=app: app.named("plain").enqueue(), range(300)))
            eventually(lambda seen=seen: max(seen))
        assert max(seen) <= most
        eventually(lambda: disposable_redis.clients() == {})
    with disposable_redis.client() as client:
        assert client.zcard("{rota}:all") == 900
