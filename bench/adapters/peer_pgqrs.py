"""pgqrs on Postgres. It has no worker for plain messages, so `work` is the loop of its documentation, in batches."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

import pgqrs
import script
import tally

QUEUE = "tasks"


def connected(act: Callable[[Any], Awaitable[object]]) -> None:
    async def run() -> None:
        config = pgqrs.Config(script.url().replace("@/", "@localhost/"))  # the socket in the query still wins
        config.max_enqueue_per_second = config.max_enqueue_burst = None
        await act(await pgqrs.connect_with(config))

    asyncio.run(run())


def setup() -> None:
    async def install(store: Any) -> None:
        await pgqrs.admin(store).install()
        await store.queue(QUEUE)

    connected(install)


def enqueue(n: int) -> None:
    async def send(store: Any) -> None:
        producer = await store.producer(QUEUE)
        await script.aone_by_one(lambda: producer.enqueue({}), n)

    connected(send)


def bulk(n: int) -> None:
    async def send(store: Any) -> None:
        producer = await store.producer(QUEUE)

        async def fill(jobs: int) -> None:
            for at in range(0, jobs, 1_000):
                await pgqrs.enqueue_batch(producer, [{}] * min(1_000, jobs - at))

        await script.aall_at_once(fill, n)

    connected(send)


def work() -> None:
    async def consume(store: Any) -> None:
        consumer = await store.consumer(QUEUE)
        while messages := await consumer.dequeue(batch_size=100):
            for _ in messages:
                tally.body()
            await consumer.archive_many([each.id for each in messages])
        await asyncio.Event().wait()

    connected(consume)
