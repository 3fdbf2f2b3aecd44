"""Rota's durable steps and signals."""

from __future__ import annotations

import itertools
import time

import durable
import psycopg
import script

from rota import Rota, current_job

app = Rota(script.url())


def increment(n: int) -> int:
    return n + 1


async def aincrement(n: int) -> int:
    return n + 1


def pause() -> None:
    time.sleep(0.02)


@app.task
def count(steps: int) -> None:
    durable.mark()
    job = current_job()
    for n in range(steps):
        job.step(f"increment-{n}", increment, n)
    durable.mark()


@app.task
async def acount(steps: int) -> None:
    durable.mark()
    job = current_job()
    for n in range(steps):
        await job.astep(f"increment-{n}", aincrement, n)
    durable.mark()


@app.task
def listen() -> None:
    job = current_job()
    job.step("ready", durable.mark)
    job.receive("go", int)
    durable.mark()


@app.task
def count_and_stay(steps: int) -> None:
    count(steps)
    for n in itertools.count():
        current_job().step(f"pause-{n}", pause)


def setup() -> None:
    app.store.open()


def backlog(jobs: int, steps: int, is_async: int) -> None:
    task = acount if is_async else count
    app.store.open()
    with psycopg.connect(script.url(), autocommit=True) as connection:
        durable.backlog(
            lambda: task.enqueue_many([(steps,)] * jobs),
            jobs,
            lambda: bool(connection.execute("select from rota_jobs limit 1").fetchall()),
        )


def signals(jobs: int) -> None:
    durable.signals(lambda: [job.id for job in listen.enqueue_many([()] * jobs)], lambda id: app.signal(id, "go", 1))


def replay(steps: int) -> None:
    durable.replay(lambda: count_and_stay.enqueue(steps).id, _cancel, app.retry)


def _cancel(id: str) -> None:
    app.cancel(id)
    app.get(id).wait()
