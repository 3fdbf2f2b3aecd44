"""Celery's chains and chords, with the Redis result backend. Only a chord's members store their results."""

from __future__ import annotations

import os

import celery
import script
import tally

app = celery.Celery("bench", broker=script.url(), backend=script.url())
app.conf.update(task_ignore_result=True, task_acks_late=os.environ["BENCH_ACK"] == "late")


@app.task
def increment(n: int) -> int:
    tally.body()
    return n + 1


@app.task(ignore_result=False)
def member(n: int) -> int:
    tally.body()
    return n + 1


@app.task
def last(n: int) -> None:
    tally.stamped(n)


@app.task
def callback(results: list[int]) -> None:
    tally.stamped(sum(results))
    tally.body()


def setup() -> None:
    """Celery needs no tables."""


def wake() -> None:
    last.delay(1)


def chain(size: int, repeats: int) -> None:
    script.workflow(lambda n: celery.chain(increment.s(0), *(increment.s() for _ in range(n - 1)), last.s())(), size, repeats)


def fan_in(size: int, repeats: int) -> None:
    script.workflow(lambda n: celery.chord([member.s(0) for _ in range(n)])(callback.s()), size, repeats)
