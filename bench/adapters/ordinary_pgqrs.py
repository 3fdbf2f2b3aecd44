"""The ordinary job on pgqrs: the Pydantic argument and the log line, without a result."""

from __future__ import annotations

from typing import Any

import pgqrs
import script
from order import ORDER, Order, log_to_stderr, ship
from peer_pgqrs import consume, producing, setup  # noqa: F401

log_to_stderr()


def work() -> None:
    consume(lambda message: ship(Order.model_validate(message.payload)))


def enqueue(n: int) -> None:
    producing(lambda producer: script.aone_by_one(lambda: producer.enqueue(ORDER.model_dump(mode="json")), n))


def fill(n: int) -> None:
    async def send(producer: Any) -> None:
        for at in range(0, n, 1_000):
            await pgqrs.enqueue_batch(producer, [ORDER.model_dump(mode="json")] * min(1_000, n - at))

    producing(send)
