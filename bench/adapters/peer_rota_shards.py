"""One task of several apps, one for each of `BENCH_PREFIXES`. A worker serves the app that `BENCH_SHARD` selects."""

from __future__ import annotations

import os
import time
from zlib import crc32

import script
import tally

from rota import Rota


def hot(customer: str) -> None:
    tally.body()


apps = [Rota(script.url(), prefix=prefix) for prefix in os.environ["BENCH_PREFIXES"].split(",")]
tasks = [each.task(hot) for each in apps]
app = apps[int(os.environ.get("BENCH_SHARD", "0"))]


def setup() -> None:
    for each in apps:
        each.store.open()


def await_workers(workers: int) -> None:
    while sum(len(each.workers()) for each in apps) < workers:
        time.sleep(0.2)


def trickle(jobs: int, per_second: int) -> None:
    """Enqueue jobs one at a time, evenly spaced, each in the app that its key selects."""
    start = time.monotonic()
    for number in range(jobs):
        time.sleep(max(0, start + number / per_second - time.monotonic()))
        customer = f"customer-{number}"
        tasks[crc32(customer.encode()) % len(tasks)].enqueue(customer)
