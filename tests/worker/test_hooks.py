"""Hooks in a worker: they wrap task functions of each kind, and get each outcome once it is recorded."""

from __future__ import annotations

import asyncio
import sqlite3
import threading
from collections.abc import AsyncIterator, Iterator
from contextlib import closing
from contextvars import ContextVar, copy_context
from pathlib import Path

import pytest

from rota import CurrentJob, FailedAttempt, Rota, State, current_job
from rota._utils.clock import SECOND
from rota._utils.ids import new_id
from rota.model import ClaimRequest, WorkerRow
from support.execution_log import noted, starts
from support.patience import PATIENCE
from support.workers import eventually, rescue_all, working
from worker.timers import StartTimeout

marker: ContextVar[str] = ContextVar("marker", default="nothing")


def take(app: Rota, seconds: float, task: str) -> None:
    """Claim what is due as a worker that is never heard of again, and whose lease runs out after so many seconds."""
    row = WorkerRow(
        new_id(), "w", host="here", pid=1, queues=None, tasks=[task], concurrency=100, lease=int(seconds * SECOND), version="1"
    )
    app.store.join(row, None)
    assert app.store.claim(ClaimRequest(row.id, ("default",), 100), None)


def test_context_variables_that_hooks_set_reach_only_their_own_job(app: Rota) -> None:
    @app.around
    def outer(job: CurrentJob) -> Iterator[None]:
        token = marker.set(job.id)
        yield
        marker.reset(token)

    @app.around
    async def inner(job: CurrentJob) -> AsyncIterator[None]:
        await asyncio.sleep(0)
        token = marker.set(f"{marker.get()} in")
        yield
        marker.reset(token)

    @app.task(keep_result=True)
    def plain() -> str:
        before = marker.get()
        marker.set("set by a task")
        return before

    @app.task(keep_result=True)
    async def coroutine() -> str:
        before = marker.get()
        marker.set("set by a task")
        await asyncio.sleep(0)
        return before

    with working(app, concurrency=1):
        jobs = [job for _ in range(3) for job in (plain.enqueue(), coroutine.enqueue())]
        assert [job.wait(PATIENCE).result() for job in jobs] == [f"{job.id} in" for job in jobs]


def test_hooks_run_in_the_thread_of_the_task_function(app: Rota) -> None:
    thread_ids: dict[str, set[int]] = {"plain": set(), "coroutine": set()}

    @app.on_start
    def start(job: CurrentJob) -> None:
        thread_ids[job.task].add(threading.get_ident())

    @app.task(name="plain")
    def plain() -> None:
        thread_ids["plain"].add(threading.get_ident())

    @app.task(name="coroutine")
    async def coroutine() -> None:
        thread_ids["coroutine"].add(threading.get_ident())

    with working(app):
        for task in (plain, coroutine):
            task.enqueue().wait(PATIENCE)
    assert [len(threads) for threads in thread_ids.values()] == [1, 1]
    assert thread_ids["plain"] != thread_ids["coroutine"]


@pytest.mark.all_stores
def test_hooks_get_an_outcome_after_it_is_recorded(app: Rota) -> None:
    reported: dict[str, object] = {}

    @app.on_success
    async def success(job: CurrentJob, result: object) -> None:
        await asyncio.sleep(0)
        reported[job.task] = (app.get(job.id).status, current_job().id == job.id, result)

    @app.on_failure
    def failed(job: CurrentJob, failure: FailedAttempt) -> None:
        reported[job.task] = (app.get(job.id).status, failure.final, type(failure.error))

    @app.task(name="adds", keep_result=True)
    def adds() -> int:
        return 3

    @app.task(name="fails", max_attempts=1)
    async def fails() -> None:
        raise ValueError("bad")

    @app.task(name="fails first", retry=3600)
    def fails_first() -> None:
        raise KeyError("bad")

    with working(app):
        for task in (adds, fails, fails_first):
            task.enqueue()
        eventually(lambda: len(reported) == 3)
    assert reported == {
        "adds": (State.SUCCEEDED, True, 3),
        "fails": (State.FAILED, True, ValueError),
        "fails first": (State.SCHEDULED, False, KeyError),
    }


@pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)
@pytest.mark.parametrize("fails", [False, True])
def test_a_job_that_finishes_in_its_own_transaction_is_reported_as_a_success(app: Rota, fails: bool) -> None:
    reported: list[object] = []
    app.on_success(lambda job, result: reported.append(result))
    app.on_failure(lambda job, failure: reported.append(failure))
    path = app.url.removeprefix("sqlite:///")

    @app.task(keep_result=True)
    def function() -> str:
        with closing(sqlite3.connect(path, timeout=PATIENCE, isolation_level="IMMEDIATE")) as own:
            with own:
                own.execute("create table effects (number integer)")
                current_job().finish_within(own, result="within")
            if fails:
                raise ValueError("after the commit")
        return "within"

    with working(app):
        assert function.enqueue().wait(PATIENCE).status is State.SUCCEEDED
        eventually(lambda: reported)
    assert reported == ["within"]


def test_a_task_function_that_outlives_its_timeout_is_reported_once(
    app: Rota, go: threading.Event, start_timeout: StartTimeout
) -> None:
    reported: list[FailedAttempt] = []
    app.on_failure(lambda job, failure: reported.append(failure))

    @app.task(timeout=0.1, max_attempts=1)
    def slow() -> None:
        start_timeout()
        go.wait(PATIENCE)
        raise ValueError("too late")

    with working(app):
        slow.enqueue()
        eventually(lambda: reported)
        go.set()
    [failure] = reported
    assert (failure.final, failure.type) == (True, "TimeoutError")
    assert isinstance(failure.error, TimeoutError)


def test_a_cancelled_or_released_job_calls_no_hook(app: Rota) -> None:
    reported: list[object] = []
    begun = threading.Event()
    app.on_failure(lambda job, failure: reported.append(failure))
    app.on_success(lambda job, result: reported.append(result))

    @app.task
    async def long() -> None:
        begun.set()
        await asyncio.sleep(PATIENCE)

    with working(app, shutdown_timeout=0.0):
        job = long.enqueue()
        assert begun.wait(PATIENCE)
        job.cancel()
        assert job.wait(PATIENCE).status is State.CANCELLED
        begun.clear()
        other = long.enqueue()
        assert begun.wait(PATIENCE)
    assert other.refresh().status is State.QUEUED
    assert reported == []


@pytest.mark.parametrize("max_attempts", [1, 2])
@pytest.mark.all_stores
def test_the_worker_that_rescues_a_lost_job_reports_it(store_url: str, max_attempts: int) -> None:
    reported: list[tuple[object, ...]] = []
    tenant: ContextVar[str] = ContextVar("tenant")
    with Rota(store_url, context=[tenant]) as app:

        @app.on_failure
        def failed(job: CurrentJob, failure: FailedAttempt) -> None:
            what = (failure.final, failure.lost, tenant.get())
            reported.append((job.id, job.attempt, job.max_attempts, job.arguments, *what))

        @app.task(name="t", max_attempts=max_attempts)
        def t(number: int) -> None: ...

        context = copy_context()
        context.run(tenant.set, "acme")
        job = context.run(t.enqueue, 7)
        take(app, 0.5, "t")
        with working(app):
            eventually(lambda: reported)
            job.wait(PATIENCE)
    assert reported == [(job.id, 1, max_attempts, {"number": 7}, max_attempts == 1, True, "acme")]


@pytest.mark.parametrize("store_url", ["sqlite", "postgres"], indirect=True)
def test_an_uncounted_attempt_calls_no_hook(store_url: str, execution_log: Path, go: threading.Event) -> None:
    """The first worker loses its lease while the task function runs, so another worker reports the outcome."""
    reported: list[str] = []
    with Rota(store_url) as first, Rota(store_url) as other:

        @first.task(name="t")
        def function() -> None:
            with noted(execution_log):
                go.wait(PATIENCE)

        first.on_success(lambda job, result: reported.append("first"))
        other.task(name="t")(lambda: None)
        other.on_success(lambda job, result: reported.append("other"))
        with working(first, concurrency=1):  # so that it has no slot for the job once more
            job = first.send("t")
            eventually(lambda: starts(execution_log) == 1)
            assert rescue_all(first) == [job.id]
            with working(other):
                assert job.wait(PATIENCE).status is State.SUCCEEDED
                eventually(lambda: reported)
                go.set()
    assert reported == ["other"]
