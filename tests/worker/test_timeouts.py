"""A job of any kind that exceeds its timeout is recorded as failed, and does not exhaust the worker."""

from __future__ import annotations

import asyncio
import threading
import time
from contextlib import suppress
from pathlib import Path

import pytest

from rota import Rota
from rota._utils.clock import SECOND
from rota.model import State
from support.execution_log import starts
from support.patience import PATIENCE
from support.workers import eventually, working
from worker import isolated_tasks
from worker.timers import StartTimeout


def runners() -> int:
    return sum(1 for thread in threading.enumerate() if thread.name.startswith("rota-runner"))


def test_a_hung_thread_fails_at_its_timeout_and_its_slot_is_replaced(app: Rota) -> None:
    go = threading.Event()

    @app.task(timeout=0.3, max_attempts=1)
    def stuck() -> None:
        go.wait(PATIENCE)

    @app.task
    def quick() -> None: ...

    with working(app, concurrency=4):
        before = time.monotonic()
        jobs = stuck.enqueue_many([()] * 4)
        for job in jobs:
            job.wait(PATIENCE)
            assert (job.status, job.reason) == (State.FAILED, "timed out after 0.3 s")
            assert 300_000 <= (job.row.took or 0) <= (time.monotonic() - before) * SECOND
        assert quick.enqueue().wait(PATIENCE).status is State.SUCCEEDED
        go.set()


@pytest.mark.all_stores
def test_the_late_result_of_a_timed_out_thread_is_ignored(app: Rota, start_timeout: StartTimeout) -> None:
    go, ended = threading.Event(), threading.Event()

    @app.task(timeout=0.2, max_attempts=1)
    def stuck() -> None:
        start_timeout()
        go.wait(PATIENCE)
        ended.set()

    with working(app, concurrency=1):
        job = stuck.enqueue().wait(PATIENCE)
        go.set()
        assert ended.wait(PATIENCE)
    assert job.refresh().status is State.FAILED


def test_hung_task_functions_beyond_the_concurrency_keep_their_slots(app: Rota, start_timeout: StartTimeout) -> None:
    go = threading.Event()

    @app.task(timeout=0.1, max_attempts=1)
    def stuck() -> None:
        start_timeout()
        go.wait(PATIENCE)

    @app.task
    def quick() -> None: ...

    with working(app, concurrency=2, shutdown_timeout=0.1):
        jobs = stuck.enqueue_many([()] * 6)
        eventually(lambda: sum(job.refresh().status is State.FAILED for job in jobs) == 4)
        eventually(lambda: runners() <= 4 + 1)  # the one that leads
        go.set()
        assert {job.wait(PATIENCE).status for job in jobs} <= {State.FAILED, State.SUCCEEDED}
        assert quick.enqueue().wait(PATIENCE).status is State.SUCCEEDED


@pytest.mark.slow
def test_hundreds_of_task_functions_that_end_at_their_timeout_leak_no_thread(app: Rota) -> None:
    pause = threading.Event()

    @app.task(timeout=0.02, max_attempts=1)
    def close_to_it() -> None:
        with suppress(BaseException):
            pause.wait(0.02)

    @app.task
    def quick() -> None: ...

    with working(app, concurrency=8) as worker:
        gate = threading.Barrier(8)
        full = app.task(name="full")(lambda: gate.wait(PATIENCE) and None)
        for job in full.enqueue_many([()] * 8):
            job.wait(PATIENCE)
        before = runners()
        jobs = close_to_it.enqueue_many([()] * 200)
        assert {job.wait(60).status for job in jobs} <= {State.FAILED, State.SUCCEEDED}
        eventually(lambda: worker._slots.free == 8)
        for job in full.enqueue_many([()] * 8):
            assert job.wait(PATIENCE).status is State.SUCCEEDED
        eventually(lambda: runners() <= before)
        eventually(lambda: not worker._slots.timed)


def test_a_coroutine_is_cancelled_at_its_timeout_and_cleans_up(app: Rota, start_timeout: StartTimeout) -> None:
    cleaned = threading.Event()

    @app.task(timeout=0.2, max_attempts=1)
    async def slow() -> None:
        start_timeout()
        try:
            await asyncio.sleep(PATIENCE)
        finally:
            cleaned.set()

    with working(app):
        job = slow.enqueue().wait(PATIENCE)
    assert (job.status, job.reason) == (State.FAILED, "timed out after 0.2 s")
    assert cleaned.is_set()


def test_a_coroutine_that_swallows_its_cancellation_still_times_out(
    app: Rota, monkeypatch: pytest.MonkeyPatch, start_timeout: StartTimeout
) -> None:
    monkeypatch.setattr("rota.worker.dispatch.timeouts._INTERRUPT_GRACE", 0.3)
    go = threading.Event()

    @app.task(timeout=0.2, max_attempts=1)
    async def stubborn() -> None:
        start_timeout()
        while not go.is_set():
            try:
                await asyncio.sleep(0.01)
            except asyncio.CancelledError:
                continue

    @app.task
    async def quick() -> None: ...

    with working(app, concurrency=1):
        job = stubborn.enqueue().wait(PATIENCE)
        assert (job.status, job.reason) == (State.FAILED, "timed out after 0.2 s")
        assert quick.enqueue().wait(PATIENCE).status is State.SUCCEEDED
        go.set()


def test_an_isolated_task_function_is_killed_at_its_timeout_and_retried(
    isolated: Rota, execution_log: Path, start_timeout: StartTimeout
) -> None:
    with working(isolated):
        job = isolated_tasks.overrun.enqueue(str(execution_log))
        for number in (1, 2):
            eventually(lambda number=number: starts(execution_log) == number)
            start_timeout(job)
        job.wait(PATIENCE)
    assert (job.status, job.attempt, job.reason) == (State.FAILED, 2, "timed out after 0.1 s")
    assert starts(execution_log) == 2
    assert {attempt.outcome for attempt in job.attempts()} == {"again", "failed"}


def test_a_timed_out_attempt_counts(app: Rota, start_timeout: StartTimeout) -> None:
    @app.task(timeout=0.2, max_attempts=2, retry=0)
    async def slow() -> None:
        start_timeout()
        await asyncio.sleep(PATIENCE)

    with working(app):
        job = slow.enqueue().wait(PATIENCE)
    assert (job.status, job.attempt) == (State.FAILED, 2)
    assert [attempt.outcome for attempt in job.attempts()] == ["again", "failed"]
