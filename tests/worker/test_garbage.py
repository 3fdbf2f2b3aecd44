"""An ended job is freed at once, without the cycle collector, whose runs cost a small job a sixth of its CPU time."""

from __future__ import annotations

import gc
import logging
from collections.abc import Iterator
from typing import Any

import pytest

from rota import Abandon, Rota, current_job
from support.workers import eventually, working

JOBS = 10


def garbage_per_job(task: Any) -> float:
    """Return how many objects a job leaves to the collector, after a first job that fills the caches."""

    def run() -> None:
        job = task.enqueue()
        eventually(lambda: job.refresh().status.final)

    run()
    gc.collect()
    gc.disable()
    try:
        for _ in range(JOBS):
            run()
        return gc.collect(0) / JOBS  # only new objects: what an earlier test left may need a second collection
    finally:
        gc.enable()


def end(how: str) -> None:
    if how == "fails":
        raise Abandon("the order is gone")
    if how == "retried" and current_job().attempt == 1:
        raise ConnectionError("the server is down")


@pytest.mark.slow(unless="fails")
@pytest.mark.parametrize("how", ["succeeds", "fails", "retried"])
def test_a_job_with_a_resource_leaves_no_cyclic_garbage(app: Rota, monkeypatch: pytest.MonkeyPatch, how: str) -> None:
    monkeypatch.setattr(logging.getLogger("rota"), "propagate", False)  # pytest would keep the records and their exceptions
    monkeypatch.setattr(logging.getLogger("rota"), "handlers", [logging.NullHandler()])

    @app.resource(per="job")
    def client() -> Iterator[int]:
        yield 1

    @app.task(retry="0s", timeout="5m")
    def plain() -> None:
        client.get()
        end(how)

    @app.task(retry="0s", timeout="5m")
    async def coroutine() -> None:
        await client.aget()
        end(how)

    with working(app, concurrency=2):
        for task in (plain, coroutine):
            assert garbage_per_job(task) < 5  # a cycle through the attempt has over 15
