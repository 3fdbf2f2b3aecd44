"""The mixed workload on flexiq, under `rate_limit` or `max_concurrent`."""

from __future__ import annotations

import workload
from peer_flexiq import queue, setup  # noqa: F401

LIMIT = {"rate_limit": f"{workload.ALLOWED}/s"} if workload.is_rate() else {"max_concurrent": 1}


@queue.task(name="limited", **LIMIT)
def limited(number: int) -> None:
    workload.work(number)


@queue.task(name="plain")
def plain(number: int) -> None:
    workload.work(number)


def arrive(seconds: int) -> None:
    for number in workload.arrivals(seconds):
        task = plain if number == workload.PLAIN else limited
        task.delay(number)
