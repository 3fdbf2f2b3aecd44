"""The ordinary job on PgQueuer: the Pydantic argument and the log line, without a result."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import peer_pgqueuer
import script
from order import ORDER, Order, log_to_stderr, ship
from peer_pgqueuer import setup, with_queries  # noqa: F401
from pgqueuer import PgQueuer
from pgqueuer.models import Job

log_to_stderr()


@asynccontextmanager
async def factory() -> AsyncIterator[PgQueuer]:
    async with peer_pgqueuer.factory() as app:

        @app.entrypoint("process")
        async def process(job: Job) -> None:
            ship(Order.model_validate_json(job.payload))

        yield app


def enqueue(n: int) -> None:
    with_queries(lambda queries: script.aone_by_one(lambda: queries.enqueue("process", ORDER.model_dump_json().encode()), n))


def fill(n: int) -> None:
    with_queries(lambda queries: queries.enqueue(["process"] * n, [ORDER.model_dump_json().encode()] * n, [0] * n))
