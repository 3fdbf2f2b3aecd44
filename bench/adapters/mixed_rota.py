"""The mixed workload on Rota, under `rate` or `concurrency`."""

from __future__ import annotations

import script
import workload

from rota import Rota

app = Rota(script.url())
LIMIT = {"rate": f"{workload.ALLOWED}/s"} if workload.is_rate() else {"concurrency": 1}


@app.task(**LIMIT)
def limited(number: int) -> None:
    workload.work(number)


@app.task
def plain(number: int) -> None:
    workload.work(number)


def setup() -> None:
    app.store.open()


def arrive(seconds: int) -> None:
    for number in workload.arrivals(seconds):
        task = plain if number == workload.PLAIN else limited
        task.enqueue(number)
