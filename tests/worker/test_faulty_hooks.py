"""Hooks that raise, are slow or hang do not stop the worker."""

from __future__ import annotations

import asyncio
import threading
import time
from collections import Counter
from collections.abc import Iterator

import pytest

from rota import CurrentJob, FailedAttempt, Rota, State
from rota._utils.clock import SECOND
from rota.worker import Worker
from support.patience import PATIENCE
from support.workers import eventually, working
from worker.timers import StartTimeout


def test_an_error_in_a_hook_stops_neither_the_worker_nor_other_hooks(app: Rota, caplog: pytest.LogCaptureFixture) -> None:
    reported: list[str] = []

    @app.on_success
    def wrong(job: CurrentJob, result: object) -> None:
        raise SystemExit(3)

    @app.on_success
    async def awaited(job: CurrentJob, result: object) -> None:
        raise asyncio.CancelledError

    app.on_success(lambda job, result: reported.append(job.id))
    task = app.task(name="t")(lambda: None)
    with working(app):
        jobs = task.enqueue_many([()] * 3)
        eventually(lambda: len(reported) == 3)
    assert sorted(reported) == sorted(job.id for job in jobs)
    assert caplog.text.count("the on_success hook") == 6


def test_a_log_filter_that_raises_skips_no_hook(app, caplog, capsys):
    failed = []
    task = app.task(name="divide", max_attempts=1)(lambda: 1 / 0)
    task.on_failure(lambda job, _failure: failed.append(job.id))
    with caplog.filtering(lambda record: not hasattr(record, "rota") or record.request_id), working(app):
        job = task.enqueue()
        job.wait(PATIENCE)
    assert (failed, "no attribute 'request_id'" in capsys.readouterr().err) == ([job.id], True)


@pytest.mark.parametrize("why", ["its time is up", "it is cancelled", "the worker shuts down"])
def test_a_task_function_does_not_begin_once_its_attempt_is_over(
    app: Rota, go: threading.Event, why: str, start_timeout: StartTimeout
) -> None:
    """A hook before it took that long."""
    begun, passed = threading.Event(), threading.Event()
    calls: list[str] = []

    @app.around
    def slow(job: CurrentJob) -> Iterator[None]:
        begun.set()
        eventually(lambda: job._attempt.stop)  # not by `should_stop`, which would notice it for the body
        go.wait(PATIENCE)
        try:
            yield
        finally:
            passed.set()

    @app.task(name="t", timeout=0.2 if why == "its time is up" else None, max_attempts=1)
    def t() -> None:
        calls.append("ran")

    expected = {"its time is up": State.FAILED, "it is cancelled": State.CANCELLED, "the worker shuts down": State.QUEUED}
    with working(app) as worker:
        job = t.enqueue()
        assert begun.wait(PATIENCE)
        if why == "its time is up":
            start_timeout(job)
            job.wait(PATIENCE)
        elif why == "it is cancelled":
            job.cancel()
        else:
            worker.request_stop(PATIENCE)
        go.set()
        assert passed.wait(PATIENCE)
    assert (job.refresh().status, calls) == (expected[why], [])


def test_a_hung_hook_blocks_neither_jobs_nor_heartbeats_nor_the_shutdown(
    app: Rota, go: threading.Event, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("rota.worker.hooks._CLOSE_TIMEOUT", 0.1)
    hanging = threading.Event()
    threads: list[threading.Thread] = []

    @app.on_failure
    def hangs(job: CurrentJob, failure: FailedAttempt) -> None:
        threads.append(threading.current_thread())
        hanging.set()
        go.wait(PATIENCE)

    app.task(name="bad", max_attempts=1)(lambda: 1 / 0)
    good = app.task(name="good")(lambda: None)
    with working(app, lease=5.0) as worker:
        app.send("bad")
        assert hanging.wait(PATIENCE)
        [row] = app.workers()
        assert {job.wait(PATIENCE).status for job in good.enqueue_many([()] * 20)} == {State.SUCCEEDED}
        eventually(lambda: app.workers()[0].lease_until > row.lease_until + SECOND)
        assert worker.id == row.id
        bad = app.send("bad").wait(PATIENCE)
        stopping = time.monotonic()
    assert time.monotonic() - stopping < PATIENCE
    assert bad.status is State.FAILED
    assert "a hook has not returned; hooks are skipped for 1 outcomes" in caplog.text
    go.set()
    threads[0].join(PATIENCE)
    assert len(threads) == 1


def test_outcomes_beyond_the_backlog_of_a_hung_hook_are_skipped_and_logged(
    app: Rota, go: threading.Event, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("rota.worker.hooks.MAX_BACKLOG", 5)
    reported: list[str] = []

    @app.on_success
    def hangs(job: CurrentJob, result: object) -> None:
        reported.append(job.id)
        go.wait(PATIENCE)

    task = app.task(name="t")(lambda: None)
    with working(app) as worker:
        task.enqueue()
        eventually(lambda: reported)
        task.enqueue_many([()] * 20)
        eventually(lambda: worker._dispatcher.hooks._dropped == 15)  # a job is stored before its hooks are queued
        assert "skipping hooks for further outcomes" in caplog.text
        go.set()
        eventually(lambda: "hooks have recovered" in caplog.text)
    assert len(reported) == 6
    assert "hooks have recovered: they were skipped for 15 outcomes" in caplog.text


@pytest.mark.parametrize("store_url", ["sqlite", "postgres"], indirect=True)
@pytest.mark.slow
def test_a_worker_claims_no_faster_than_its_hooks_keep_up(
    app: Rota, go: threading.Event, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rota.worker.hooks.BACKLOG_THRESHOLD", 20)
    monkeypatch.setattr("rota.worker.hooks.STUCK_AFTER", PATIENCE)
    reported: Counter[str] = Counter()

    @app.on_success
    def busy(job: CurrentJob, result: object) -> None:
        go.wait(PATIENCE)
        reported[job.id] += 1

    task = app.task(name="t")(lambda: None)
    jobs = task.enqueue_many([()] * 2000)
    with working(app, poll=600):
        eventually(lambda: (states := app.stats().states)[State.RUNNING] == 0 and 0 < states[State.QUEUED] < 2000)
        go.set()
        eventually(lambda: len(reported) == len(jobs))
    assert reported == Counter({job.id: 1 for job in jobs})


def test_pending_hooks_run_before_the_worker_exits(app: Rota, go: threading.Event) -> None:
    reported: list[str] = []

    @app.on_success
    def slow(job: CurrentJob, result: object) -> None:
        go.wait(PATIENCE)
        reported.append(job.id)

    task = app.task(name="t")(lambda: None)
    worker = Worker(app)
    worker.start()
    jobs = task.enqueue_many([()] * 10)
    for job in jobs:
        job.wait(PATIENCE)
    worker.request_stop(0)
    eventually(lambda: app.workers() == [])
    go.set()
    worker.stop()
    assert sorted(reported) == sorted(job.id for job in jobs)
