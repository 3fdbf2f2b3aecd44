"""The ordinary job on Taskiq: the Pydantic argument and the log line, without a result."""

from __future__ import annotations

import script
from order import ORDER, Order, log_to_stderr, ship
from peer_taskiq import broker, setup, started  # noqa: F401

log_to_stderr()


@broker.task
async def process(order: Order) -> None:
    ship(order)


def enqueue(n: int) -> None:
    started(lambda: script.aone_by_one(lambda: process.kiq(ORDER), n))
