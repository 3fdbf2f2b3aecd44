"""Docket on a Redis stream: async tasks, and no state for a finished job."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from datetime import timedelta

import script
import tally
from docket import Docket, Worker


async def noop() -> None:
    tally.body()


async def stamped(sent: int) -> None:
    tally.stamped(sent)


def connected(act: Callable[[Docket], Awaitable[object]]) -> None:
    async def run() -> None:
        async with Docket(url=script.url(), execution_ttl=timedelta(0)) as docket:
            docket.register(noop)
            docket.register(stamped)
            await act(docket)

    asyncio.run(run())


async def serve(docket: Docket, slots: int) -> None:
    async with Worker(docket, concurrency=slots, minimum_check_interval=timedelta(milliseconds=10)) as worker:
        await worker.run_forever()


def work() -> None:
    connected(lambda docket: serve(docket, 40))


def setup() -> None:
    """Docket creates its stream at the first job."""


def enqueue(n: int) -> None:
    connected(lambda docket: script.aone_by_one(docket.add(noop), n))


def enqueue_async(n: int, callers: int) -> None:
    connected(lambda docket: script.many_callers(docket.add(noop), n, callers))


def bulk(n: int) -> None:
    """Only fills the queue, by fifty callers at once."""

    async def fill(docket: Docket, jobs: int) -> None:
        async def caller(calls: int) -> None:
            for _ in range(calls):
                await docket.add(noop)()

        await asyncio.gather(*(caller((jobs + number) // 50) for number in range(50)))

    connected(lambda docket: script.aall_at_once(lambda jobs: fill(docket, jobs), n))


def ping(n: int) -> None:
    connected(lambda docket: script.aping(docket.add(stamped), n))


def wake() -> None:
    connected(lambda docket: docket.add(stamped)(1))
