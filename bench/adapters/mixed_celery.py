"""The mixed workload on Celery. `rate_limit` applies to each worker, so the limited task has a queue for one worker."""

from __future__ import annotations

import workload
from peer_celery import app, setup  # noqa: F401


@app.task(rate_limit=f"{workload.ALLOWED}/s", queue="limited")
def limited(number: int) -> None:
    workload.work(number)


@app.task
def plain(number: int) -> None:
    workload.work(number)


def arrive(seconds: int) -> None:
    for number in workload.arrivals(seconds):
        task = plain if number == workload.PLAIN else limited
        task.delay(number)
