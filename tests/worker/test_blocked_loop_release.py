"""Jobs on a blocked event loop are released when no loop is left or the worker shuts down."""

from __future__ import annotations

import asyncio
import threading
import time

from rota import Rota
from rota.model import State
from rota.worker import Worker
from support.patience import PATIENCE
from support.workers import eventually, working
from worker.blocked_loop import Gate, gate, loops_blocked, sooner, store_url

__all__ = ["gate", "sooner", "store_url"]  # fixtures


def test_a_job_is_released_when_too_many_loops_are_blocked(app: Rota, gate: Gate) -> None:
    @app.task
    async def leaves() -> None:
        asyncio.get_running_loop().call_later(0.01, gate.block)

    @app.task
    async def quick() -> None: ...

    @app.task
    def plain() -> None: ...

    with working(app, concurrency=1) as worker:
        for _ in range(3):
            assert leaves.enqueue().wait(PATIENCE).status is State.SUCCEEDED
            assert gate.reached()
        job = quick.enqueue()
        eventually(lambda: job.refresh().row.excused > 0)
        assert plain.enqueue().wait(PATIENCE).status is State.SUCCEEDED
        gate.open.set()
        assert job.wait(PATIENCE).status is State.SUCCEEDED
        eventually(lambda: worker._slots.free == 1)


def test_a_stop_releases_what_has_not_begun_although_the_loop_is_blocked(app: Rota, gate: Gate) -> None:
    @app.task
    async def blocks() -> None:
        gate.block()

    @app.task
    async def quick() -> None: ...

    with working(app, concurrency=4, shutdown_timeout=60) as worker:
        blocked = blocks.enqueue()
        assert gate.reached()
        jobs = quick.enqueue_many([()] * 3)
        eventually(lambda: all(job.refresh().status is State.RUNNING for job in jobs))
        worker.request_stop(60)
        eventually(lambda: all(job.refresh().status is State.QUEUED for job in jobs))
        assert {job.row.attempt for job in jobs} == {0}
        assert blocked.refresh().status is State.RUNNING
        gate.open.set()
    assert blocked.refresh().status is State.SUCCEEDED


def test_a_stop_ends_soon_although_every_loop_is_blocked(app: Rota, gate: Gate) -> None:
    @app.task
    async def blocks() -> None:
        gate.block()

    with working(app, concurrency=4, shutdown_timeout=0.2) as worker:
        jobs = blocks.enqueue_many([()] * 4)
        eventually(lambda: loops_blocked(worker, loops=4))
        before = time.monotonic()
        worker.stop()
        assert time.monotonic() - before < PATIENCE  # and not as long as they are
    for job in jobs:
        assert (job.refresh().status, job.row.attempt, job.row.excused) == (State.QUEUED, 0, 1)


def test_what_was_released_does_not_go_on_when_the_loop_is_free(app: Rota, gate: Gate) -> None:
    went_on = threading.Event()

    @app.task
    async def blocks() -> None:
        gate.block()
        await asyncio.sleep(0)
        went_on.set()

    worker = Worker(app, shutdown_timeout=0)
    worker.start()
    job = blocks.enqueue()
    assert gate.reached()
    [thread] = [thread for thread in threading.enumerate() if thread.name == "rota-loop"]
    worker.stop()
    gate.open.set()
    thread.join(PATIENCE)
    assert not thread.is_alive()
    assert not went_on.is_set()
    assert job.refresh().status is State.QUEUED
