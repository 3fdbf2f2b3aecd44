"""Tasks that write entries in an `@app.transaction`, and enqueue a receipt for each.

The test sets a trap with the file `ENTRY.POINT`. The first run that brings this entry to this point renames the file to
`ENTRY.PID.caught`, and waits until the test deletes it. If the file holds `stop`, the wait also ends with `should_stop`.
"""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import AsyncIterator, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from contextvars import copy_context
from functools import cache
from pathlib import Path
from typing import Any

from rota import Abandon, Rota, Step, current_job
from support.effects import connect

TRAPS = Path(os.environ["FAULT_LEDGER"])
DATA_URL = (TRAPS / "url").read_text()
WORKER = os.environ.setdefault("FAULT_WORKER", str(os.getpid()))
"""An isolated process inherits it."""

app = Rota(os.environ["FAULT_URL"], defaults={"retry": 0, "max_attempts": 100})
written: dict[object, list[str]] = {}
"""The entries of each open transaction, by its connection."""


class Declined(Exception):
    pass


def caught(point: str, *entries: str) -> Iterator[float]:
    """Yield pauses while a trap holds one of these entries."""
    for entry in entries:
        held = TRAPS / f"{entry}.{WORKER}.caught"
        try:
            heeds_stop = (TRAPS / f"{entry}.{point}").read_text() == "stop"
            (TRAPS / f"{entry}.{point}").rename(held)
        except FileNotFoundError:
            continue
        while held.exists() and not (heeds_stop and current_job().should_stop):
            yield 0.05


def reach(point: str, *entries: str) -> None:
    for pause in caught(point, *entries):
        time.sleep(pause)


async def areach(point: str, *entries: str) -> None:
    for pause in caught(point, *entries):
        await asyncio.sleep(pause)


@app.transaction
def db() -> Iterator[Any]:
    with closing(connect(DATA_URL)) as connection:
        entries = written[connection] = []
        yield connection
        reach("recorded", *entries)
        connection.commit()
    reach("committed", *entries)


@cache
def sessions() -> Any:
    from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine  # an isolated process does without

    driver = "aiosqlite" if DATA_URL.startswith("sqlite") else "asyncpg"
    url = DATA_URL.replace(":", f"+{driver}:", 1)
    return async_sessionmaker(create_async_engine(url, connect_args={"timeout": 30}))


@app.transaction
async def adb() -> AsyncIterator[Any]:
    async with sessions().begin() as session:
        entries = written[session] = []
        yield session
        await areach("recorded", *entries)
    await areach("committed", *entries)


def write(entry: str, error: Exception | None = None) -> None:
    reach("before", entry)
    db.get().execute(f"insert into entries values ('{entry}')")
    written[db.get()].append(entry)
    receipt.enqueue(entry)
    reach("written", entry)
    if error is not None:
        raise error


async def awrite(entry: str, error: Exception | None = None) -> None:
    await areach("before", entry)
    session = await adb.aget()
    await (await session.connection()).exec_driver_sql(f"insert into entries values ('{entry}')")
    written[session].append(entry)
    await receipt.aenqueue(entry)
    await areach("written", entry)
    if error is not None:
        raise error


def verdict(entry: str) -> Abandon | None:
    return Abandon("a bad entry") if entry.endswith("bad") else None


def declined_once(steps: list[Step]) -> Declined | None:
    return None if any(step.kind == "attempt" for step in steps) else Declined()


@app.task(name="receipt")
def receipt(entry: str) -> None:
    with closing(connect(DATA_URL)) as connection:
        if not connection.execute(f"select 1 from entries where name = '{entry}'").fetchall():
            raise Abandon("its entry is missing")


@app.task(name="pay")
def pay(entry: str) -> None:
    write(entry, verdict(entry))


@app.task(name="apay")
async def apay(entry: str) -> None:
    await awrite(entry, verdict(entry))


@app.task(name="isolated", isolated=True)
def isolated(entry: str) -> None:
    write(entry, verdict(entry))


@app.task(name="saga")
def saga(entry: str) -> None:
    job = current_job()
    retried = job.using(max_attempts=2, retry=0)
    retried.step("charge", lambda: write(f"{entry}+charge", declined_once(job.steps())))
    try:
        retried.step("ship", lambda: write(f"{entry}+ship", Declined()))
    except Declined:
        job.step("refund", write, f"{entry}+refund")
    with ThreadPoolExecutor() as pool:
        branches = [pool.submit(copy_context().run, job.step, name, write, f"{entry}+{name}") for name in ("left", "right")]
    for branch in branches:
        branch.result()
    write(entry, verdict(entry))


@app.task(name="asaga")
async def asaga(entry: str) -> None:
    async def charge() -> None:
        await awrite(f"{entry}+charge", declined_once(await job.asteps()))

    async def ship() -> None:
        await awrite(f"{entry}+ship", Declined())

    job = current_job()
    retried = job.using(max_attempts=2, retry=0)
    await retried.astep("charge", charge)
    try:
        await retried.astep("ship", ship)
    except Declined:
        await job.astep("refund", awrite, f"{entry}+refund")
    await asyncio.gather(*(job.astep(name, awrite, f"{entry}+{name}") for name in ("left", "right")))
    await awrite(entry, verdict(entry))


@app.batch(name="batch", size=3, wait=0.1)
def batch(entry: list[str]) -> list[Exception | None]:
    for each in entry:
        write(each)
    return [verdict(each) for each in entry]


@app.batch(name="abatch", size=3, wait=0.1)
async def abatch(entry: list[str]) -> list[Exception | None]:
    for each in entry:
        await awrite(each)
    return [verdict(each) for each in entry]


if str(os.getpid()) == WORKER:
    sessions()  # or its imports would count against a timeout
