"""mayu on Redis: plain functions as bodies, acknowledged when they have run, no results kept."""

from __future__ import annotations

import os

import script
import tally
from mayu import App

os.environ["MAYU_RESULT_TTL"] = "0"  # the argument refuses 0
app = App(broker=script.url())


@app.task(name="noop")
def noop() -> None:
    tally.body()


@app.task(name="stamped")
def stamped(sent: int) -> None:
    tally.stamped(sent)


def setup() -> None:
    """It needs none."""


def enqueue(n: int) -> None:
    script.one_by_one(noop.delay, n)


def bulk(n: int) -> None:
    """It has no bulk call, so this only fills the queue."""
    script.all_at_once(lambda jobs: [noop.delay() for _ in range(jobs)], n)


def ping(n: int) -> None:
    script.ping(stamped.delay, n)


def wake() -> None:
    stamped.delay(1)
