"""Jobs are released, and the worker is replaced, when its event loop stays blocked or it shuts down."""

from __future__ import annotations

import asyncio
import threading
import time

import pytest

from rota import Rota
from rota.model import State
from rota.worker import Worker
from rota.worker.runners import loop_watchdog
from support.patience import PATIENCE
from support.workers import eventually, working
from worker.blocked_loop import Gate, fast_loop_watchdog, gate, is_blocked
from worker.timers import StartTimeout

pytestmark = pytest.mark.slow

__all__ = ["fast_loop_watchdog", "gate"]  # fixtures


@pytest.fixture
def impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(loop_watchdog, "GIVE_UP_AFTER", 0.5)


@pytest.mark.usefixtures("impatient")
def test_a_worker_that_stays_blocked_past_the_timeout_exits_and_blames_only_that_job(
    app: Rota, gate: Gate, start_timeout: StartTimeout
) -> None:
    began, plain_began = threading.Event(), threading.Event()

    @app.task(max_attempts=1, concurrency=1)
    async def sound() -> None:
        began.set()
        await asyncio.Event().wait()

    @app.task(at_most_once=True)
    def plain() -> None:
        plain_began.set()
        eventually(lambda: worker.health().problem == "shutting down")

    @app.task(timeout=0.2, max_attempts=1)
    async def blocks() -> None:
        start_timeout()
        gate.block()

    with working(app, shutdown_timeout=PATIENCE) as worker:
        waiting = sound.enqueue()
        running = plain.enqueue()
        assert began.wait(PATIENCE)
        assert plain_began.wait(PATIENCE)
        blocked = blocks.enqueue()
        running.wait(PATIENCE)
        worker.request_stop(0)  # the shutdown has begun, and would wait for the async job
        assert worker.wait(PATIENCE)
    assert f"(job {blocked.id}) still blocks the event loop" in str(worker.trouble)
    assert blocked.refresh().reason == "timed out after 0.2 s"
    assert (waiting.refresh().status, waiting.attempt) == (State.QUEUED, 0)
    assert running.refresh().status is State.SUCCEEDED


@pytest.mark.usefixtures("impatient")
def test_a_worker_exits_if_a_callback_of_a_finished_job_blocks_the_loop(app: Rota, gate: Gate) -> None:
    ended = threading.Event()

    @app.task
    async def leaves() -> None:
        loop = asyncio.get_running_loop()
        threading.Thread(target=lambda: ended.wait(PATIENCE) and loop.call_soon_threadsafe(gate.block)).start()

    with working(app) as worker:
        assert leaves.enqueue().wait(PATIENCE).status is State.SUCCEEDED
        ended.set()
        assert gate.reached()
        job = leaves.enqueue()
        assert worker.wait(PATIENCE)
    assert "something still blocks the event loop" in str(worker.trouble)
    assert (job.refresh().status, job.attempt) == (State.QUEUED, 0)


@pytest.mark.usefixtures("impatient", "start_timeout")
def test_a_job_without_a_timeout_may_keep_blocking_and_jobs_with_one_are_released(app: Rota, gate: Gate) -> None:
    began = threading.Event()

    @app.task(timeout=0.5, max_attempts=1)
    async def sound() -> None:
        began.set()
        await asyncio.to_thread(gate.open.wait, PATIENCE)

    @app.task
    async def blocks() -> None:
        gate.block()

    with working(app) as worker:
        job = sound.enqueue()
        assert began.wait(PATIENCE)
        blocked = blocks.enqueue()
        eventually(lambda: job.refresh().status is State.QUEUED)
        gate.open.set()
        assert {(each.wait(PATIENCE).status, each.attempt) for each in (job, blocked)} == {(State.SUCCEEDED, 1)}
        assert worker.health().problem != "shutting down"
        eventually(lambda: worker._slots.free == worker.concurrency)


def test_a_job_that_waits_for_the_record_of_its_start_is_released(app: Rota, gate: Gate) -> None:
    @app.task(at_most_once=True, priority=1)
    async def once() -> None: ...

    @app.task
    async def blocks() -> None:
        gate.block()

    job = once.enqueue()
    blocks.enqueue()
    with working(app):
        assert gate.reached()
        eventually(lambda: job.refresh().status is State.QUEUED)
        gate.open.set()
        assert (job.wait(PATIENCE).status, job.attempt) == (State.SUCCEEDED, 1)


@pytest.mark.usefixtures("impatient")
@pytest.mark.parametrize("own_loop", [False, True])
def test_an_embedded_worker_restarts_on_the_same_loop(
    app: Rota, gate: Gate, caplog: pytest.LogCaptureFixture, own_loop: bool, start_timeout: StartTimeout
) -> None:
    loops = []

    @app.task(timeout=0.2, max_attempts=1)
    async def blocks() -> None:
        start_timeout()
        loops.append(asyncio.get_running_loop())
        gate.block()

    @app.task
    async def quick() -> None:
        loops.append(asyncio.get_running_loop())

    @app.task
    def plain() -> None: ...

    def observe() -> None:
        try:
            blocks.enqueue()
            eventually(lambda: "the embedded worker crashed" in caplog.text)
            job = quick.enqueue()
            assert plain.enqueue().wait(PATIENCE).status is State.SUCCEEDED
            eventually(lambda: job.refresh().row.excused)
        finally:
            gate.open.set()
        assert (job.wait(PATIENCE).status, job.attempt) == (State.SUCCEEDED, 1)

    async def main() -> None:
        async with app.beside(own_loop=own_loop):
            await asyncio.to_thread(observe)

    asyncio.run(main())
    assert loops == [loops[0]] * 2
    assert caplog.text.count("the embedded worker crashed") == 1


@pytest.mark.parametrize("recovers", [True, False])
def test_a_burst_does_not_exit_successfully_while_async_jobs_are_due(
    app: Rota, gate: Gate, monkeypatch: pytest.MonkeyPatch, recovers: bool, start_timeout: StartTimeout
) -> None:
    @app.task(timeout=0.2, max_attempts=1)
    async def blocks() -> None:
        quick.enqueue()
        start_timeout()
        gate.block()

    @app.task(name="quick")
    async def quick() -> None: ...

    blocked = blocks.enqueue()
    with working(app, burst=True) as worker:
        assert blocked.wait(PATIENCE).status is State.FAILED
        assert not worker.wait(1)
        if recovers:
            gate.open.set()
        else:
            monkeypatch.setattr(loop_watchdog, "GIVE_UP_AFTER", 0.5)
        assert worker.wait(PATIENCE)
    [job] = app.jobs(task="quick")
    assert (job.status, worker.trouble is None) == (State.SUCCEEDED if recovers else State.QUEUED, recovers)


def test_a_stop_releases_unstarted_jobs_although_the_loop_is_blocked(
    app: Rota, gate: Gate, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(loop_watchdog, "BLOCKED_AFTER", 10 * PATIENCE)  # only the stop releases the jobs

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


def test_a_stop_ends_soon_although_the_loop_is_blocked(app: Rota, gate: Gate) -> None:
    @app.task
    async def blocks() -> None:
        gate.block()

    with working(app, concurrency=4, shutdown_timeout=0.2) as worker:
        jobs = blocks.enqueue_many([()] * 4)
        eventually(lambda: is_blocked(worker))
        before = time.monotonic()
        worker.stop()
        assert time.monotonic() - before < PATIENCE  # and not as long as they are
    for job in jobs:
        assert (job.refresh().status, job.row.attempt, job.row.excused) == (State.QUEUED, 0, 1)


def test_a_released_coroutine_does_not_continue_when_the_loop_is_free(app: Rota, gate: Gate) -> None:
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
