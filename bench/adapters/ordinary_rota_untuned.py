"""The ordinary job on Rota with everything on: it also has a timeout, a per-job resource and a kept result."""

from __future__ import annotations

from collections.abc import Iterator

import script
from order import ORDER, Order, ship

from rota import Rota

app = Rota(script.url(), defaults={"timeout": "5m"})


@app.resource(per="job")
def client() -> Iterator[int]:
    yield 1


@app.task(keep_result=True)
def process(order: Order) -> int:
    client.get()
    ship(order)
    return order.id


def setup() -> None:
    app.store.open()


def enqueue(n: int) -> None:
    script.one_by_one(lambda: process.enqueue(ORDER), n)


def fill(n: int) -> None:
    process.enqueue_many([(ORDER,)] * n)
