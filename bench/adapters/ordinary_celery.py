"""The ordinary job on Celery: the Pydantic argument and the log line, without a result."""

from __future__ import annotations

import script
from order import ORDER, Order, log_to_stderr, ship
from peer_celery import app, setup  # noqa: F401

log_to_stderr()


@app.task
def process(order: dict[str, object]) -> None:
    ship(Order.model_validate(order))


def enqueue(n: int) -> None:
    script.one_by_one(lambda: process.delay(ORDER.model_dump(mode="json")), n)
