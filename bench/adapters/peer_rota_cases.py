"""Rota with one task, which `BENCH_CASE` selects. A limit on any task affects all claims of its app, so cases share none."""

from __future__ import annotations

import asyncio
import os
import select
import sys
import time
from collections.abc import Callable
from datetime import UTC, datetime
from functools import partial
from typing import Any

import script
import tally

from rota import Cron, Limit, Rota, current_job
from rota.tasks.declaration.keys import FairKey

JOBS_PER_KEY = 10


def empty(argument: int | str) -> None:
    tally.body()


def timed(number: int) -> None:
    tally.timed()


def empty_batch(numbers: list[int]) -> None:
    for _ in numbers:
        tally.body()


def sleep_5_ms(number: int) -> None:
    tally.body()
    time.sleep(0.005)


def sleep_20_ms(number: int) -> None:
    tally.nap(0.02)


def sleep_100_ms(number: int) -> None:
    tally.nap(0.1)


async def await_50_ms(number: int) -> None:
    await asyncio.sleep(0.05)
    tally.body()


async def await_100_ms(number: int) -> None:
    await asyncio.sleep(0.1)
    tally.body()


CASES: dict[str, tuple[Callable[..., Any], dict[str, Any]]] = {
    "empty": (empty, {}),
    "batch": (empty_batch, {"size": 100, "wait": 60}),
    "item": (empty_batch, {"size": 100, "wait": 1}),
    "limited": (empty, {"concurrency": 50}),
    "delayed": (empty, {}),
    "isolated": (empty, {"isolated": True}),
    **{f"rate {rate}": (timed, {"rate": f"{rate}/s"}) for rate in (20, 100, 1000)},
    "full": (sleep_20_ms, {"concurrency": 8}),
    "keyed": (await_50_ms, {"concurrency": Limit(1, key=lambda number: number // JOBS_PER_KEY)}),
    "short": (sleep_5_ms, {}),
    "io threads": (sleep_100_ms, {}),
    "io coroutines": (await_100_ms, {}),
}
"""The task function and its options, by case."""

app = Rota(script.url(), keep_succeeded=float(os.environ.get("BENCH_KEEP", "86400")))
function, options = CASES[os.environ["BENCH_CASE"]]
task = (app.batch if "size" in options else app.task)(**options)(function)


def ask() -> None:
    tally.body()
    current_job().receive("answer", timeout="3d")


if function is empty and not options:  # the only case that runs beside waiting jobs
    app.task(name="ask")(ask)
if "BENCH_FULL_APP" in os.environ:
    app.task(name="narrow", concurrency=50)(sleep_20_ms)
    app.task(name="paced", rate="10/s")(sleep_20_ms).schedule("0 3 * * *", 0)
    app.task(name="shared", fair=lambda number: number % 10)(sleep_20_ms)
    app.batch(name="items", size=100, wait=1)(empty_batch)


def setup() -> None:
    app.store.open()


def fill(jobs: int) -> None:
    task.enqueue_many((number,) for number in range(jobs))


def fill_waiting(jobs: int) -> None:
    """Enqueue jobs that wait for a signal."""
    app.named("ask").enqueue_many([()] * jobs)


def await_waiting(jobs: int) -> None:
    """Return once no job is left but that many scheduled ones."""
    while app.jobs(status=["queued", "running"], limit=1):
        time.sleep(0.2)
    if (found := sum(each.jobs for each in app.store.counts() if each.state == "scheduled")) != jobs:
        raise SystemExit(f"{found} jobs wait instead of {jobs}")


def fill_queues(jobs: int, queues: int) -> None:
    for queue in range(queues):
        task.using(queue=f"queue-{queue}").enqueue_many((number,) for number in range(jobs // queues))


def fill_keys(jobs: int, keys: int) -> None:
    """Spread the jobs over this many fairness keys, or give them none."""
    task.fair = FairKey(task.name, function, lambda argument: argument % keys) if keys else None
    task.enqueue_many((number,) for number in range(jobs))


def fill_large(jobs: int, size: int) -> None:
    """Enqueue jobs whose argument has `size` bytes."""
    send = partial(task.enqueue, "x" * size)
    for _ in range(jobs):
        send()


def trickle(jobs: int, per_second: int) -> None:
    """Enqueue jobs one at a time, evenly spaced."""
    start = time.monotonic()
    for number in range(jobs):
        time.sleep(max(0, start + number / per_second - time.monotonic()))
        task.enqueue(number)


def trickle_until_told(per_second: int) -> None:
    """Like `trickle`, until a line arrives on the standard input."""
    send = task.using(delay=0.3).enqueue if os.environ["BENCH_CASE"] == "delayed" else task.enqueue
    start, number = time.monotonic(), 0
    while not select.select([sys.stdin], [], [], max(0, start + number / per_second - time.monotonic()))[0]:
        send(number)
        number += 1


def await_workers(workers: int) -> None:
    while len(app.workers()) < workers:
        time.sleep(0.2)


def count_succeeded() -> None:
    script.answer(jobs=sum(each.jobs for each in app.store.counts() if each.state == "succeeded"))


def purge() -> None:
    app.purge(succeeded=0)


def save_schedules(count: int, first: int, start: int) -> None:
    """Store daily schedules whose first run is at this Unix time."""
    at = datetime.fromtimestamp(start, UTC)
    for number in range(first, first + count):
        task.save_schedule(Cron(f"{at.second} {at.minute} {at.hour} * * *", name=f"user-{number}"), number)
