"""blitzq on Redis: async tasks, acknowledged when they have run, no results kept."""

from __future__ import annotations

import asyncio

import script
import tally
from blitzq import Queue

app = Queue(redis_url=script.url(), store_results=False)


@app.task(name="noop")
async def noop() -> None:
    tally.body()


@app.task(name="stamped")
async def stamped(sent: int) -> None:
    tally.stamped(sent)


def setup() -> None:
    """It needs none."""


def enqueue(n: int) -> None:
    asyncio.run(script.aone_by_one(noop.enqueue, n))


def bulk(n: int) -> None:
    asyncio.run(script.aall_at_once(lambda jobs: noop.enqueue_many([()] * jobs), n))


def ping(n: int) -> None:
    asyncio.run(script.aping(stamped.enqueue, n))


def wake() -> None:
    asyncio.run(stamped.enqueue(1))
