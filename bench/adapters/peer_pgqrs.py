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


def producing(act: Callable[[Any], Awaitable[object]]) -> None:
    async def run(store: Any) -> None:
        await act(await store.producer(QUEUE))

    connected(run)


def enqueue(n: int) -> None:
    producing(lambda producer: script.aone_by_one(lambda: producer.enqueue({}), n))


def bulk(n: int) -> None:
    async def fill(producer: Any, jobs: int) -> None:
        for at in range(0, jobs, 1_000):
            await pgqrs.enqueue_batch(producer, [{}] * min(1_000, jobs - at))

    producing(lambda producer: script.aall_at_once(lambda jobs: fill(producer, jobs), n))


def ping(n: int) -> None:
    producing(lambda producer: script.aping(lambda sent: producer.enqueue({"sent": sent}), n))


def wake() -> None:
    producing(lambda producer: producer.enqueue({"sent": 1}))


def consume(handle: Callable[[Any], None]) -> None:
    async def run(store: Any) -> None:
        consumer = await store.consumer(QUEUE)
        while True:
            while messages := await consumer.dequeue(batch_size=100):
                for message in messages:
                    handle(message)
                await consumer.archive_many([each.id for each in messages])
            await asyncio.sleep(0.001)

    connected(run)


def work() -> None:
    def handle(message: Any) -> None:
        if payload := message.payload:
            tally.stamped(payload["sent"])
        else:
            tally.body()

    consume(handle)
