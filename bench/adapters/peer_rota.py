"""Rota: plain functions as bodies, and its own store driven bare for the floor and the cost of claims."""

from __future__ import annotations

import asyncio
import os
import re
import time
from contextlib import closing
from urllib.parse import urlsplit

import script
import tally

from rota import Rota
from rota.model import Claimed, ClaimRequest, Completion, Succeeded, WorkerRow
from rota.stores import Store, open_store

app = Rota(script.url())
WORKER = "bench"
WARM_UP = 5
"""Rounds that are not counted: plans and caches settle."""


@app.task
def noop() -> None:
    tally.body()


@app.task
async def anoop() -> None:
    tally.body()


@app.task
def stamped(sent: int) -> None:
    tally.stamped(sent)


@app.task
def nap() -> None:
    tally.nap(0.02)


@app.task(keep_result=True)
def slow(seconds: float) -> int:
    time.sleep(seconds)
    return time.monotonic_ns()


if "BENCH_LIMIT" in os.environ:
    app.task(name="limited", concurrency=50)(nap.function)


def setup() -> None:
    app.store.open()


def fill_sequences(sequences: int, length: int) -> None:
    for block in script.sequence_blocks(sequences, length):
        with app.together():
            for name in block:
                noop.using(sequence=name).enqueue()


def enqueue(n: int) -> None:
    script.one_by_one(noop.enqueue, n)


def bare_write(n: int) -> None:
    """The cheapest write that is as durable as an enqueue. The drivers are imported here, so that no worker pays for them."""
    url = urlsplit(script.url())
    if url.scheme == "redis":
        import socket

        with socket.create_connection((url.hostname, url.port)) as server:
            push = b"*3\r\n$5\r\nLPUSH\r\n$4\r\nbare\r\n$2\r\n{}\r\n"
            script.one_by_one(lambda: (server.sendall(push), server.recv(64)), n)
        return
    if url.scheme == "sqlite":
        import sqlite3

        database = sqlite3.connect(script.url().removeprefix("sqlite:///"), isolation_level=None)
        database.execute("pragma synchronous = full")
    else:
        import psycopg

        database = psycopg.connect(script.url(), autocommit=True)
    with closing(database):
        database.execute("create table bare (args text)")
        script.one_by_one(lambda: database.execute("insert into bare values ('{}')"), n)


def enqueue_silently(n: int) -> None:
    """The same enqueue, by an insert that has lost its notification."""
    from rota.stores.sql import queries

    texts = dict(queries.load("postgres"))
    name = "insert_one"
    texts[name], found = re.subn(r"^returning \(.*pg_notify.*", "returning null", texts[name], flags=re.MULTILINE | re.DOTALL)
    if found != 1:
        raise SystemExit(f"{name} does not notify as this expects: see rota/stores/postgres/queries/jobs.sql")
    queries.load = lambda dialect: texts
    script.one_by_one(noop.enqueue, n)


def enqueue_async(n: int, callers: int) -> None:
    asyncio.run(script.many_callers(noop.aenqueue, n, callers))


def bulk(n: int) -> None:
    script.all_at_once(lambda jobs: noop.enqueue_many(() for _ in range(jobs)), n)


def bulk_coroutines(n: int) -> None:
    script.all_at_once(lambda jobs: anoop.enqueue_many(() for _ in range(jobs)), n)


def naps(n: int) -> None:
    nap.enqueue_many(() for _ in range(n))


def ping(n: int) -> None:
    script.ping(stamped.enqueue, n)


def wait(n: int) -> None:
    for pause in script.pauses(n):
        ended = slow.enqueue(0.3 + pause).wait().result()
        script.answer(delay=time.monotonic_ns() - ended)


def await_(n: int) -> None:
    async def main() -> None:
        for pause in script.pauses(n):
            job = await (await slow.aenqueue(0.3 + pause)).await_()
            script.answer(delay=time.monotonic_ns() - job.result())

    asyncio.run(main())


def wake() -> None:
    stamped.enqueue(1)


def one_queued() -> None:
    noop.enqueue()


def one_scheduled() -> None:
    noop.using(delay=86_400).enqueue()


def one_finished() -> None:
    nap.enqueue()
    app.drain()


def join(store: Store) -> None:
    """Join as a worker whose lease outlasts the run."""
    store.join(WorkerRow(WORKER, WORKER, "", 0, None, [], concurrency=1, lease=3_600_000_000, version=""))


def ended(claimed: list[Claimed]) -> list[Completion]:
    return [Completion(job.id, job.claim, Succeeded()) for job in claimed]


def floor(batch: int) -> None:
    """Claim and finish all there is, the finish of one batch together with the claim of the next."""
    store = app.store
    join(store)
    ask = ClaimRequest(WORKER, ("default",), batch)
    jobs = 0
    start = time.monotonic_ns()
    claimed = store.claim(ask)
    while claimed:
        jobs += len(claimed)
        claimed = store.finish(WORKER, ended(claimed), ask).claimed
    script.answer(start=start, end=time.monotonic_ns(), jobs=jobs)


def claims(n: int) -> None:
    """Time rounds of finishing a hundred jobs and claiming the next, by turns here and in the store `BENCH_BESIDE`."""
    stores = {"here": app.store, "beside": open_store(os.environ["BENCH_BESIDE"])}
    for store in stores.values():
        store.open()
        join(store)
    ask = ClaimRequest(WORKER, ("default",), 100)
    held = {name: store.claim(ask) for name, store in stores.items()}
    for number in range(n + WARM_UP):
        took = {}
        for name, store in stores.items():
            completions = ended(held[name])
            start = time.monotonic_ns()
            held[name] = store.finish(WORKER, completions, ask).claimed
            took[name] = time.monotonic_ns() - start
            assert len(held[name]) == 100
        if number >= WARM_UP:
            script.answer(**took)
