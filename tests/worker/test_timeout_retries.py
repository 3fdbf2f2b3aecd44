"""The retry policy decides what follows a timeout, and a retry function that hangs there does not block the worker."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator

import pytest

from rota import Rota
from rota._utils.clock import SECOND
from rota.model import State
from support.apps import Clock
from support.patience import PATIENCE
from support.workers import eventually, working
from worker.timers import StartTimeout

REASON = "timed out after 0.1 s (the retry function did not return within 0.3 s; using the default policy's delay)"


@pytest.fixture
def go() -> Iterator[threading.Event]:
    """What blocked bodies and functions wait for; in the end it is set."""
    go = threading.Event()
    yield go
    go.set()


@pytest.fixture
def app(store_url: str) -> Iterator[Rota]:
    """An app whose clock stands still, so that no retry becomes due."""
    with Rota(store_url, clock=Clock()) as app:
        yield app


@pytest.fixture
def short_policy_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.worker.dispatch.timeouts._POLICY_TIMEOUT", 0.3)


def test_the_log_does_not_wait_for_the_retry_function(
    app: Rota, go: threading.Event, monkeypatch: pytest.MonkeyPatch, start_timeout: StartTimeout
) -> None:
    monkeypatch.setattr("rota.worker.dispatch.timeouts._POLICY_TIMEOUT", 3 * PATIENCE)
    asked, answer = threading.Event(), threading.Event()
    threads = []

    def ask(attempt: int, error: BaseException) -> float:
        threads.append(threading.current_thread().name)
        asked.set()
        answer.wait(PATIENCE)
        return 100

    @app.task(timeout=0.1, retry=ask)
    def stuck() -> None:
        start_timeout()
        go.wait(PATIENCE)

    @app.task
    def quick() -> None: ...

    with working(app, concurrency=2):
        job = stuck.enqueue()
        assert asked.wait(PATIENCE)
        assert quick.enqueue().wait(PATIENCE).status is State.SUCCEEDED  # sooner than it is given up
        assert job.refresh().status is State.RUNNING
        answer.set()
        eventually(lambda: job.refresh().status is State.SCHEDULED)
        go.set()
    [attempt] = job.attempts()
    assert (job.reason, threads) == ("timed out after 0.1 s", ["rota-timeout"])
    assert (job.row.due - attempt.ended_at) == 100_000_000


@pytest.mark.usefixtures("short_policy_timeout")
def test_a_hung_retry_function_gives_the_default_delay_and_frees_the_slot(
    app: Rota, go: threading.Event, start_timeout: StartTimeout
) -> None:
    asked: list[float] = []

    def ask(attempt: int, error: BaseException) -> float:
        asked.append(time.monotonic())
        go.wait(PATIENCE)
        return 100

    @app.task(timeout=0.1, retry=ask)
    def stuck() -> None:
        start_timeout()
        go.wait(PATIENCE)

    @app.task
    def quick() -> None: ...

    with working(app, concurrency=1):
        before = time.monotonic()
        job = stuck.enqueue()
        assert quick.enqueue().wait(PATIENCE).status is State.SUCCEEDED
        [attempt] = eventually(job.attempts)
        assert (job.refresh().reason, job.row.due - attempt.ended_at) == (REASON, 3_000_000)
        assert attempt.took <= (eventually(lambda: asked)[0] - before) * SECOND  # without the wait for the retry function
        go.set()


@pytest.mark.usefixtures("short_policy_timeout")
def test_a_hung_retry_function_is_not_called_again_until_it_returns(
    app: Rota, go: threading.Event, monkeypatch: pytest.MonkeyPatch, start_timeout: StartTimeout
) -> None:
    asked = list[int]()
    end = threading.Event()

    def ask(attempt: int, error: BaseException) -> float:
        asked.append(attempt)
        go.wait(PATIENCE)
        return 100

    @app.task(timeout=0.1, retry=ask)
    def stuck(number: int) -> None:
        start_timeout()
        (go if number < 3 else end).wait(PATIENCE)

    with working(app, concurrency=3, shutdown_timeout=0.1):
        for number in (1, 2):
            job = stuck.enqueue(number)
            eventually(lambda job=job: job.refresh().status is State.SCHEDULED)
            assert job.reason == REASON
        assert len(eventually(lambda: asked)) == 1
        go.set()
        eventually(lambda: not any(thread.name == "rota-timeout" for thread in threading.enumerate()))
        monkeypatch.setattr("rota.worker.dispatch.timeouts._POLICY_TIMEOUT", PATIENCE)  # now it answers, however late
        job = stuck.enqueue(3)
        eventually(lambda: job.refresh().status is State.SCHEDULED)
        end.set()
        assert job.reason == "timed out after 0.1 s"


@pytest.mark.usefixtures("short_policy_timeout")
def test_the_last_attempt_fails_without_mentioning_a_retry_delay(
    app: Rota, go: threading.Event, start_timeout: StartTimeout
) -> None:
    @app.task(timeout=0.1, max_attempts=1, retry=lambda attempt, error: go.wait(PATIENCE) and 100)
    def stuck() -> None:
        start_timeout()
        go.wait(PATIENCE)

    with working(app, concurrency=1):
        blocked = stuck.using(max_attempts=2).enqueue()
        eventually(lambda: blocked.refresh().status is State.SCHEDULED)
        job = stuck.enqueue().wait(PATIENCE)
        go.set()
    assert (job.status, job.reason) == (State.FAILED, "timed out after 0.1 s")


def test_a_hung_retry_function_does_not_block_the_shutdown(app: Rota, go: threading.Event, start_timeout: StartTimeout) -> None:
    asked, returned = threading.Event(), threading.Event()

    def ask(attempt: int, error: BaseException) -> float:
        asked.set()
        go.wait(PATIENCE)
        returned.set()
        return 100

    @app.task(timeout=0.1, retry=ask)
    def stuck() -> None:
        start_timeout()
        go.wait(PATIENCE)

    with working(app, shutdown_timeout=0.1):
        job = stuck.enqueue()
        assert asked.wait(PATIENCE)
    assert not returned.is_set()
    assert job.refresh().status is not State.RUNNING
