"""Celery under `rate_limit`. That applies to each worker, so each of the two gets half of the quota."""

from __future__ import annotations

import os

import tally
from celery.signals import worker_ready
from peer_celery import app


@worker_ready.connect
def wait_at_gate(**_: object) -> None:
    tally.body()


@app.task(rate_limit=f"{int(os.environ['BENCH_QUOTA']) / 2}/s")
def call() -> None:
    tally.timed()


def setup() -> None:
    """Redis needs no tables."""


def fill(jobs: int) -> None:
    with app.producer_or_acquire() as producer:
        for _ in range(jobs):
            call.apply_async(producer=producer)
