"""awa, whose worker is written in Rust and runs coroutines."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass

import awa
import script
import tally

QUEUE = "default"
CHUNK = 5_000
URL = script.url().replace("@/", "@localhost/")
"""Its driver needs a host here, although the `host` parameter then names the socket."""


@dataclass
class Noop:
    pass


@dataclass
class Stamped:
    sent: int


def setup() -> None:
    awa.Client(URL).migrate()


def bulk(n: int) -> None:
    client = awa.Client(URL)

    def fill(jobs: int) -> None:
        for first in range(0, jobs, CHUNK):
            client.enqueue_many_copy([Noop()] * min(CHUNK, jobs - first), queue=QUEUE)

    script.all_at_once(fill, n)


def ping(n: int) -> None:
    client = awa.Client(URL)
    script.ping(lambda sent: client.insert(Stamped(sent), queue=QUEUE), n)


async def work() -> None:
    client = awa.AsyncClient(URL)

    @client.task(Noop, queue=QUEUE)
    async def noop(job: awa.Job[Noop]) -> None:
        tally.body()

    @client.task(Stamped, queue=QUEUE)
    async def stamped(job: awa.Job[Stamped]) -> None:
        tally.stamped(job.args.sent)

    await client.start([(QUEUE, 64)])
    await asyncio.Event().wait()
