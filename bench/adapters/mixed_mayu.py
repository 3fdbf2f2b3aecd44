"""The mixed workload on mayu. `rate_limit` applies to each worker, so each gets its part of the rate."""

from __future__ import annotations

import workload
from peer_mayu import app, setup  # noqa: F401


@app.task(name="limited", rate_limit=f"{workload.ALLOWED // workload.WORKERS}/s")
def limited(number: int) -> None:
    workload.work(number)


@app.task(name="plain")
def plain(number: int) -> None:
    workload.work(number)


def arrive(seconds: int) -> None:
    for number in workload.arrivals(seconds):
        task = plain if number == workload.PLAIN else limited
        task.delay(number)
