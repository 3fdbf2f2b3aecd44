"""An idle worker starts a job that was edited while it waited, as soon as the edit allows."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from typing import Any

import pytest

from rota import Rota, Task
from rota.model import State
from support.patience import PATIENCE
from support.workers import eventually, working

pytestmark = pytest.mark.all_stores

SELDOM: dict[str, Any] = {"poll": 600.0, "lease": 1800.0}
"""How a worker looks and beats by itself long after a test gave up waiting: what starts before, it was rung for."""


@pytest.fixture
def quick(app: Rota) -> Iterator[Task[..., Any, Any]]:
    """A task that ends at once, and a worker that sleeps."""

    @app.task(name="quick")
    def quick() -> None: ...

    with working(app, queues=["default"], **SELDOM):
        quick.enqueue().wait(PATIENCE)
        yield quick


@pytest.mark.parametrize("delay", [0, 0.3])
def test_a_job_that_is_made_due_sooner_starts_then(quick: Task[..., Any, Any], delay: float) -> None:
    job = quick.using(delay=3600).enqueue()
    job.edit(delay=delay)
    assert job.wait(PATIENCE).status is State.SUCCEEDED


def test_a_job_that_is_moved_to_a_queue_of_the_worker_starts(quick: Task[..., Any, Any]) -> None:
    job = quick.using(queue="of nobody").enqueue()
    job.edit(queue="default")
    assert job.wait(PATIENCE).status is State.SUCCEEDED


def test_a_held_job_with_a_greater_priority_starts_first(app: Rota) -> None:
    go = threading.Event()
    ran = list[int]()

    @app.task(concurrency=1)
    def limited(number: int) -> None:
        go.wait(PATIENCE)
        ran.append(number)

    jobs = limited.enqueue_many([(number,) for number in range(4)])
    with working(app, **SELDOM):
        eventually(lambda: [job.refresh().status for job in jobs[1:]] == [State.HELD] * 3)
        jobs[3].edit(priority=1)
        go.set()
        for job in jobs:
            assert job.wait(PATIENCE).status is State.SUCCEEDED
    assert ran == [0, 3, 1, 2]
