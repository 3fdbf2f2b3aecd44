"""The mixed workload on PgQueuer, under `concurrency_limit`."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import peer_pgqueuer
import workload
from peer_pgqueuer import setup, with_queries  # noqa: F401
from pgqueuer import PgQueuer
from pgqueuer.models import Job
from pgqueuer.queries import Queries


async def work(job: Job) -> None:
    await workload.awork(int(job.payload))


@asynccontextmanager
async def factory() -> AsyncIterator[PgQueuer]:
    async with peer_pgqueuer.factory() as app:
        app.entrypoint("limited", concurrency_limit=1)(work)
        app.entrypoint("plain")(work)
        yield app


def arrive(seconds: int) -> None:
    async def send(queries: Queries) -> None:
        for number in workload.arrivals(seconds):
            await queries.enqueue("plain" if number == workload.PLAIN else "limited", b"%d" % number)

    with_queries(send)
