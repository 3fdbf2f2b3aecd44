"""Rota with an empty task that uses one feature, which `BENCH_FEATURE` selects from those of `bench.costs.FEATURES`."""

from __future__ import annotations

import os
import sqlite3
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import script
import tally

from rota import Limit, Retry, Rota, current_job

FEATURE = os.environ["BENCH_FEATURE"]
BLOCK = 1_000
"""Jobs that are enqueued in one transaction."""

app = Rota(script.url())
_thread = threading.local()


def empty(n: int) -> None:
    tally.body()


def echo(n: int) -> int:
    tally.body()
    return n


def report_progress(n: int) -> None:
    current_job().progress(1, 2)
    tally.body()


def retry_once(n: int) -> None:
    tally.body()
    if current_job().attempt == 1:
        raise Retry(after=0)


@app.task(queue="unserved")
def child(n: int) -> None: ...


def enqueue_child(n: int) -> None:
    child.enqueue(n)
    tally.body()


@contextmanager
def transaction() -> Iterator[Any]:
    """Each thread keeps its connection, as a pool would."""
    on_sqlite = app.url.startswith("sqlite")
    if not hasattr(_thread, "connection"):
        if on_sqlite:
            _thread.connection = sqlite3.connect(app.url.removeprefix("sqlite:///"), timeout=60)
        else:
            import psycopg

            _thread.connection = psycopg.connect(app.url, autocommit=True)
    with _thread.connection if on_sqlite else _thread.connection.transaction():
        yield _thread.connection


if FEATURE == "transaction":
    db = app.transaction(transaction)


def insert_and_commit(n: int) -> None:
    with transaction() as connection:
        connection.execute("insert into payments values (1)")
    tally.body()


def insert(n: int) -> None:
    db.get().execute("insert into payments values (1)")
    tally.body()


def increment(n: int) -> int:
    return n + 1


async def aincrement(n: int) -> int:
    return n + 1


def one_step(n: int) -> None:
    current_job().step("a", increment, n)
    tally.body()


def five_steps(n: int) -> None:
    job = current_job()
    for name in "abcde":
        job.step(name, increment, n)
    tally.body()


async def five_async_steps(n: int) -> None:
    job = current_job()
    for name in "abcde":
        await job.astep(name, aincrement, n)
    tally.body()


def step_and_sleep(n: int) -> None:
    one_step(n)
    current_job().sleep("b", "1h")


TASKS: dict[str, tuple[Callable[[int], Any], dict[str, Any]]] = {
    "plain": (empty, {}),
    "result": (echo, {"keep_result": True}),
    "at most once": (empty, {"at_most_once": True}),
    "unique": (empty, {"key": lambda n: str(n)}),
    "limit": (empty, {"concurrency": 1_000}),
    "keyed limit": (empty, {"concurrency": Limit(10, key=lambda n: n % 500)}),
    "fair": (empty, {"fair": lambda n: n % 500}),
    "sequences": (empty, {"sequence": lambda n: f"s{n % 2_000}"}),
    "one sequence": (empty, {"sequence": lambda n: "s"}),
    "chain": (empty, {}),
    "progress": (report_progress, {}),
    "retry": (retry_once, {}),
    "enqueue": (enqueue_child, {}),
    "own commit": (insert_and_commit, {}),
    "transaction": (insert, {}),
    "one step": (one_step, {}),
    "five steps": (five_steps, {}),
    "five async steps": (five_async_steps, {}),
    "step and sleep": (step_and_sleep, {}),
}
"""The task function and its options, by feature."""

function, options = TASKS[FEATURE]
task = app.task(**options)(function)


def setup() -> None:
    app.store.open()
    if function in (insert, insert_and_commit):
        with transaction() as connection:
            connection.execute("create table payments (amount integer)")


def fill(jobs: int) -> None:
    if FEATURE == "chain":
        with app.together():
            last = task.enqueue(0)
            for n in range(1, jobs):
                last = task.using(after=last).enqueue(n)
        return
    for start in range(0, jobs, BLOCK):
        task.enqueue_many((n,) for n in range(start, min(start + BLOCK, jobs)))
