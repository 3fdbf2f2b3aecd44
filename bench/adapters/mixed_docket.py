"""The mixed workload on Docket, under `RateLimit` or `ConcurrencyLimit`."""

from __future__ import annotations

from datetime import timedelta

import workload
from docket import ConcurrencyLimit, Docket, RateLimit
from peer_docket import connected, serve, setup  # noqa: F401

LIMIT = RateLimit(workload.ALLOWED, per=timedelta(seconds=1)) if workload.is_rate() else ConcurrencyLimit(max_concurrent=1)


async def limited(number: int, limit: RateLimit | ConcurrencyLimit = LIMIT) -> None:
    await workload.awork(number)


async def plain(number: int) -> None:
    await workload.awork(number)


def work() -> None:
    async def run(docket: Docket) -> None:
        docket.register(limited)
        docket.register(plain)
        await serve(docket, workload.SLOTS)

    connected(run)


def arrive(seconds: int) -> None:
    async def send(docket: Docket) -> None:
        for number in workload.arrivals(seconds):
            task = plain if number == workload.PLAIN else limited
            await docket.add(task)(number)

    connected(send)
