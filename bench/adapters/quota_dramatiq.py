"""Dramatiq under its window limiter. A refused job polls, because the backoff of a retry would leave the quota unused."""

from __future__ import annotations

import os
import time

import dramatiq
import script
import tally
from dramatiq.brokers.redis import RedisBroker
from dramatiq.rate_limits import WindowRateLimiter
from dramatiq.rate_limits.backends import RedisBackend

dramatiq.set_broker(RedisBroker(url=script.url()))
limiter = WindowRateLimiter(RedisBackend(url=script.url()), "quota", limit=int(os.environ["BENCH_QUOTA"]), window=1)


@dramatiq.actor
def call() -> None:
    while True:
        with limiter.acquire(raise_on_failure=False) as acquired:
            if acquired:
                tally.timed()
                return
        time.sleep(0.005)


def setup() -> None:
    """Redis needs no tables."""


def fill(jobs: int) -> None:
    for _ in range(jobs):
        call.send()
