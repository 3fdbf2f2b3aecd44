"""What a worker does with permits that pass between jobs, and with reserved start times."""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import pytest
from asgiref.sync import sync_to_async

from rota import Limit, Retry, Rota, State
from rota.model import AdmissionResult
from rota.stores.sql.store import SqlStore
from support.patience import PATIENCE
from support.workers import eventually, working


@pytest.fixture
def app() -> Iterator[Rota]:
    with Rota("memory://") as app:
        yield app


@pytest.mark.slow
def test_a_backlog_under_a_full_limit_drains_without_further_claims(app: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    admitted: list[str] = []
    admit = SqlStore.admit

    def counting(*args: Any) -> AdmissionResult:
        result = admit(*args)
        admitted.extend(job.id for job in result.claimed)
        return result

    monkeypatch.setattr(SqlStore, "admit", counting)
    jobs = app.task(lambda: None, name="narrow", concurrency=2).enqueue_many([()] * 100)
    with working(app, concurrency=4):
        assert {job.wait(PATIENCE).status for job in jobs} == {State.SUCCEEDED}
    assert len(admitted) == 2


def test_a_cooldown_stops_the_jobs_that_have_reserved_a_start(app: Rota) -> None:
    started: list[int] = []

    @app.task(rate="20/s")
    def call(number: int) -> None:
        started.append(number)
        if number == 5:
            raise Retry(after=600, limit=True)

    call.enqueue_many([(number,) for number in range(20)])
    with working(app, concurrency=1):
        eventually(lambda: 5 in started and not {State.RUNNING, State.QUEUED} & {s for s, n in app.stats().states.items() if n})
    assert started[-1] == 5


def test_jobs_that_miss_their_start_behind_a_slow_one_run_later_at_their_first_attempt(app: Rota) -> None:
    started: list[float] = []

    @app.task(rate="100/s", max_attempts=1)
    def call(slow: bool) -> None:
        started.append(time.monotonic())
        time.sleep(0.3 if slow else 0)

    jobs = call.enqueue_many([(number == 5,) for number in range(40)])
    with working(app, concurrency=1):
        assert {job.wait(PATIENCE).status for job in jobs} == {State.SUCCEEDED}
    assert len(started) == 40
    assert min(later - earlier for earlier, later in zip(started, started[7:], strict=False)) > 0.02


def test_a_function_that_outlives_a_stop_keeps_its_permit_until_it_returns(app: Rota) -> None:
    entered = threading.Semaphore(0)
    leave = threading.Event()

    @app.task(concurrency=Limit(1, name="one"))
    def stubborn() -> None:
        entered.release()
        leave.wait(PATIENCE)

    first, second = stubborn.enqueue_many([(), ()])
    with working(app, shutdown_timeout=0):
        assert entered.acquire(timeout=PATIENCE)
    assert app.drain() == []
    assert (first.refresh().status, second.refresh().status) == (State.RUNNING, State.HELD)
    leave.set()
    eventually(lambda: not app.workers())
    app.drain()
    assert [(job.refresh().status, job.attempt) for job in (first, second)] == [(State.SUCCEEDED, 1)] * 2


@pytest.mark.slow
def test_a_coroutine_on_a_closed_loop_keeps_its_permit_only_until_its_thread_returns(app: Rota) -> None:
    entered, leave = threading.Event(), threading.Event()

    def work() -> None:
        entered.set()
        leave.wait(PATIENCE)

    @app.task(concurrency=1)
    async def stubborn() -> None:
        with suppress(asyncio.CancelledError):
            await sync_to_async(work, thread_sensitive=False)()
        while not leave.is_set():  # as AnyIO's `run_sync` does
            with suppress(asyncio.CancelledError):
                await asyncio.sleep(0.01)

    job = stubborn.enqueue()
    with working(app, shutdown_timeout=0):
        assert entered.wait(PATIENCE)
    assert job.refresh().status is State.RUNNING
    leave.set()
    eventually(lambda: job.refresh().status is not State.RUNNING and not app.workers())
