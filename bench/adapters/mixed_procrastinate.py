"""The mixed workload on Procrastinate. Jobs with the same `lock` run one at a time."""

from __future__ import annotations

import workload
from peer_procrastinate import app, opened, setup  # noqa: F401


@app.task(name="limited", lock="limit")
async def limited(number: int) -> None:
    await workload.awork(number)


@app.task(name="plain")
async def plain(number: int) -> None:
    await workload.awork(number)


def arrive(seconds: int) -> None:
    async def send() -> None:
        for number in workload.arrivals(seconds):
            task = plain if number == workload.PLAIN else limited
            await task.defer_async(number=number)

    opened(send)
