"""The mixed workload on Huey. A refused job is retried: in the next window of `rate_limit`, or a second after `lock_task`."""

from __future__ import annotations

import workload
from peer_huey import huey, setup  # noqa: F401

if workload.is_rate():
    limit, retry = huey.rate_limit("limit", limit=workload.ALLOWED, per=1), {}
else:
    limit, retry = huey.lock_task("limit"), {"retries": 1_000, "retry_delay": 1}


@huey.task(**retry)
@limit
def limited(number: int) -> None:
    workload.work(number)


@huey.task()
def plain(number: int) -> None:
    workload.work(number)


def arrive(seconds: int) -> None:
    for number in workload.arrivals(seconds):
        task = plain if number == workload.PLAIN else limited
        task(number)
