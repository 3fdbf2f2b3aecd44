"""A stopping worker claims no more jobs, waits for running ones, releases the rest, and leaves nothing behind."""

from __future__ import annotations

import asyncio
import signal
import threading
import time
from pathlib import Path

import pytest

from rota import Abandon, Rota, Snooze, current_job
from rota.errors import ConfigError
from rota.model import State
from rota.worker import Worker
from support.execution_log import starts
from support.patience import PATIENCE
from support.workers import eventually, working
from worker import isolated_tasks


@pytest.mark.all_stores
def test_a_stop_leaves_waiting_and_future_jobs_as_they_are(app: Rota) -> None:
    begun, go = threading.Event(), threading.Event()

    @app.task
    def slow() -> None:
        begun.set()
        go.wait(PATIENCE)

    later = slow.using(delay=3600).enqueue()
    worker = Worker(app, concurrency=1)
    worker.start()
    first = slow.enqueue()
    assert begun.wait(PATIENCE)
    waiting = slow.enqueue_many([()] * 20)
    worker.request_stop(PATIENCE)
    eventually(lambda: all(run.stop for run in worker._slots.in_flight))
    go.set()
    worker.stop()
    assert first.refresh().status is State.SUCCEEDED
    assert {job.refresh().status for job in waiting} == {State.QUEUED}
    assert later.refresh().status is State.SCHEDULED
    assert app.workers() == []


def test_a_stop_from_code_logs_nothing_about_signals(app: Rota, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO", "rota")
    with working(app, shutdown_timeout=5):
        pass
    [message] = [line for line in caplog.messages if line.startswith("stopping")]
    assert message == "stopping: 0 running, with 5 s to finish"


@pytest.mark.all_stores
def test_no_thread_is_left_after_a_stop(app: Rota) -> None:
    @app.task
    def plain() -> None: ...

    @app.task
    async def coroutine() -> None: ...

    before = set(threading.enumerate())
    with working(app):
        for job in [*plain.enqueue_many([()] * 20), *coroutine.enqueue_many([()] * 20)]:
            eventually(lambda job=job: job.refresh().status.final)  # `wait` has a thread of its own
    assert not [thread for thread in set(threading.enumerate()) - before if thread.is_alive()]


@pytest.mark.all_stores
def test_every_outcome_is_written_before_the_stop_ends(app: Rota) -> None:
    done = []

    @app.task
    def quick() -> None:
        done.append(current_job().id)

    for _ in range(3):
        quick.enqueue_many([()] * 300)
        with working(app):
            goal = len(done) + 50
            eventually(lambda goal=goal: len(done) >= goal)
        states = app.stats().states
        assert states[State.RUNNING] == 0
        assert states[State.SUCCEEDED] == len(done) == len(set(done))


@pytest.mark.all_stores
def test_a_job_that_outlasts_the_shutdown_timeout_is_released_without_using_an_attempt(app: Rota) -> None:
    begun = threading.Semaphore(0)
    go = threading.Event()

    @app.task
    def plain() -> None:
        begun.release()
        go.wait(PATIENCE)

    @app.task
    async def coroutine() -> None:
        begun.release()
        await asyncio.sleep(PATIENCE)

    with working(app, shutdown_timeout=0.2):
        jobs = [plain.enqueue(), coroutine.enqueue()]
        assert all(begun.acquire(timeout=PATIENCE) for _ in jobs)
    for job in jobs:
        row = job.refresh().row
        assert (row.state, row.attempt, row.excused) == (State.QUEUED, 0, 1)
    go.set()


@pytest.mark.slow
def test_an_isolated_task_function_is_killed_and_released(isolated: Rota, execution_log: Path) -> None:
    with working(isolated, shutdown_timeout=0.2):
        job = isolated_tasks.endless.enqueue(str(execution_log))
        eventually(lambda: starts(execution_log) == 1)
    assert (job.refresh().status, job.attempt) == (State.QUEUED, 0)


@pytest.mark.slow
@pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)
def test_an_isolated_task_stops_between_steps(isolated: Rota, execution_log: Path) -> None:
    with working(isolated, shutdown_timeout=3600):
        job = isolated_tasks.in_steps.enqueue(str(execution_log))
        eventually(lambda: starts(execution_log))
    assert (job.refresh().status, len(isolated.store.steps(job.id))) == (State.QUEUED, starts(execution_log))


@pytest.mark.slow
@pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)
def test_an_isolated_task_that_crashes_after_new_steps_keeps_its_attempts(isolated: Rota, execution_log: Path) -> None:
    with working(isolated):
        assert isolated_tasks.in_steps.enqueue(str(execution_log), 2).wait(100).status is State.SUCCEEDED


def test_a_task_function_that_checks_for_a_stop_may_end_early_and_is_released(app: Rota) -> None:
    begun = threading.Event()

    @app.task
    def slow() -> None:
        begun.set()
        eventually(lambda: current_job().should_stop)
        raise RuntimeError("asked to stop")

    with working(app):
        job = slow.enqueue()
        assert begun.wait(PATIENCE)
    assert (job.refresh().status, job.attempt) == (State.QUEUED, 0)


@pytest.mark.parametrize(("word", "state"), [(Abandon("enough"), State.FAILED), (Snooze(3600), State.SCHEDULED)])
def test_a_control_exception_during_a_shutdown_is_honoured(app: Rota, word: Exception, state: State) -> None:
    begun = threading.Event()

    @app.task
    def slow() -> None:
        begun.set()
        eventually(lambda: current_job().should_stop)
        raise word

    with working(app):
        job = slow.enqueue()
        assert begun.wait(PATIENCE)
    assert job.refresh().status is state


def test_a_repeated_sigterm_is_a_new_request_only_after_a_while(app: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    with working(app) as worker:
        for window, requests in ((600, 1), (600, 1), (0, 2)):
            monkeypatch.setattr("rota._utils.os_signals.SAME_REQUEST", window)
            worker._on_signal(signal.SIGTERM, None)
            assert worker._signals == requests


def test_a_worker_can_be_stopped_twice(app: Rota) -> None:
    worker = Worker(app)
    worker.start()
    worker.stop()
    worker.stop()


def test_a_worker_can_be_stopped_right_after_its_start(app: Rota) -> None:
    for _ in range(20):
        worker = Worker(app)
        worker.start()
        worker.stop()
    assert app.workers() == []


def test_a_worker_that_never_started_can_be_stopped(app: Rota) -> None:
    worker = Worker(app)
    worker.stop()
    worker.start()
    worker.stop()


def test_a_worker_cannot_be_started_twice(app: Rota) -> None:
    with working(app) as worker, pytest.raises(ConfigError, match="create a new one"):
        worker.start()


def test_a_stop_returns_soon_although_the_store_was_never_available(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    app = Rota("postgresql://nobody@/none?host=/nowhere")

    @app.task
    def quick() -> None: ...

    worker = Worker(app, shutdown_timeout=10 * PATIENCE)
    worker.start()
    eventually(lambda: "the store is unavailable" in caplog.text)
    before = time.monotonic()
    worker.stop()
    assert time.monotonic() - before < PATIENCE
    assert len(caplog.records) < 10
    app.close()


def test_a_task_function_may_stop_its_own_worker(app: Rota) -> None:
    worker = Worker(app, shutdown_timeout=5)

    @app.task
    def last() -> None:
        worker.request_stop(PATIENCE)

    worker.start()
    job = last.enqueue()
    assert worker._ended.wait(PATIENCE)
    assert job.refresh().status is State.SUCCEEDED


@pytest.mark.parametrize(("options", "state"), [({"max_attempts": 1}, "queued"), ({"at_most_once": True}, "failed")])
def test_an_error_during_a_shutdown_uses_no_attempt(app: Rota, go: threading.Event, options, state: str) -> None:
    begun = threading.Event()

    @app.task(**options)
    def convert() -> None:
        begun.set()
        go.wait(PATIENCE)
        raise ConnectionError("the sidecar is gone")

    job = convert.enqueue()
    with working(app) as worker:
        assert begun.wait(PATIENCE)
        worker.request_stop(PATIENCE)
        go.set()
    assert job.refresh().status == state
    assert ("the sidecar is gone" in job.row.reason) == (state == "failed")


def test_an_item_whose_error_a_batch_returns_during_a_shutdown_uses_no_attempt(app: Rota, go: threading.Event) -> None:
    begun = threading.Event()

    @app.batch(size=3, wait=60, max_attempts=1)
    def convert(numbers: list[int]) -> list[Exception | None]:
        begun.set()
        go.wait(PATIENCE)
        return [None, ConnectionError("the sidecar is gone"), Abandon("corrupt")]

    jobs = convert.enqueue_many([(1,), (2,), (3,)])
    with working(app) as worker:
        assert begun.wait(PATIENCE)
        worker.request_stop(PATIENCE)
        go.set()
    assert [(job.refresh().status.final, job.status == "failed") for job in jobs] == [
        (True, False),
        (False, False),
        (True, True),
    ]


def test_an_error_between_a_signal_and_its_handler_uses_no_attempt(app: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.execution.attempt._SIGNAL_DELAY", PATIENCE)

    @app.task(max_attempts=1)
    def convert() -> None:
        signal.raise_signal(signal.SIGTERM)  # only the main thread runs the handler
        raise RuntimeError("ffmpeg failed")

    job = convert.enqueue()
    assert Worker(app).run() == 0
    assert job.refresh().status == "queued"
