"""The ordinary job on Rota: the Pydantic argument and the log line, without a result."""

from __future__ import annotations

import os

import script
from order import ORDER, Order, log_to_stderr, ship

from rota import Rota

if os.environ.get("BENCH_HANDLER", "stream") == "stream":
    log_to_stderr()

app = Rota(script.url())


@app.task
def process(order: Order) -> None:
    ship(order)


def setup() -> None:
    app.store.open()


def enqueue(n: int) -> None:
    script.one_by_one(lambda: process.enqueue(ORDER), n)


def bare(n: int) -> None:
    """Do a job's work without a queue: validate the stored argument, and log the line."""
    stored = ORDER.model_dump_json()
    script.one_by_one(lambda: ship(Order.model_validate_json(stored)), n)


def fill(n: int) -> None:
    process.enqueue_many([(ORDER,)] * n)
