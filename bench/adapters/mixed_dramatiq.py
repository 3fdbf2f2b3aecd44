"""The mixed workload on Dramatiq. A job that its limiter refuses raises, and is retried with backoff."""

from __future__ import annotations

import dramatiq
import script
import workload
from dramatiq.rate_limits import ConcurrentRateLimiter, WindowRateLimiter
from dramatiq.rate_limits.backends import RedisBackend
from peer_dramatiq import setup  # noqa: F401

backend = RedisBackend(url=script.url())
if workload.is_rate():
    limiter = WindowRateLimiter(backend, "limit", limit=workload.ALLOWED, window=1)
else:
    limiter = ConcurrentRateLimiter(backend, "limit", limit=1)


@dramatiq.actor(max_retries=1_000, min_backoff=100, max_backoff=1_000)
def limited(number: int) -> None:
    with limiter.acquire():
        workload.work(number)


@dramatiq.actor
def plain(number: int) -> None:
    workload.work(number)


def arrive(seconds: int) -> None:
    for number in workload.arrivals(seconds):
        task = plain if number == workload.PLAIN else limited
        task.send(number)
