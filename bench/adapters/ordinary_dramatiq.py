"""The ordinary job on Dramatiq: the Pydantic argument and the log line, without a result."""

from __future__ import annotations

import dramatiq
import script
from order import ORDER, Order, log_to_stderr, ship
from peer_dramatiq import setup  # noqa: F401

log_to_stderr()


@dramatiq.actor
def process(order: dict[str, object]) -> None:
    ship(Order.model_validate(order))


def enqueue(n: int) -> None:
    script.one_by_one(lambda: process.send(ORDER.model_dump(mode="json")), n)
