"""flexiq on SQLite or Postgres: plain functions as bodies. It keeps every job."""

from __future__ import annotations

from typing import Any

import script
import tally
from flexiq import Queue


def location(url: str) -> dict[str, Any]:
    if url.startswith("sqlite:///"):
        return {"db_path": url.removeprefix("sqlite:///")}
    return {"backend": "postgres", "db_url": url}


queue = Queue(**location(script.url()), workers=8, scheduler_batch_size=100, scheduler_poll_interval_ms=1)


@queue.task(name="noop")
def noop() -> None:
    tally.body()


@queue.task(name="stamped")
def stamped(sent: int) -> None:
    tally.stamped(sent)


def setup() -> None:
    """Its tables are made as it opens."""


def enqueue(n: int) -> None:
    script.one_by_one(noop.delay, n)


def bulk(n: int) -> None:
    script.all_at_once(lambda jobs: [noop.map([()] * min(1_000, jobs - at)) for at in range(0, jobs, 1_000)], n)


def ping(n: int) -> None:
    script.ping(stamped.delay, n)


def wake() -> None:
    stamped.delay(1)
