"""Prefetched jobs that cannot start soon go back to their position in the queue, and large jobs do not fill the worker."""

from __future__ import annotations

import threading
import time

import pytest

from rota import Rota
from rota.model import State
from rota.rules.workers.prefetch import MAX_CLAIM_BYTES, Prefetch
from rota.worker.dispatch import fetcher
from support.patience import PATIENCE
from support.workers import eventually, working


@pytest.fixture
def large_prefetch(monkeypatch: pytest.MonkeyPatch) -> None:
    """Workers keep up to 20 jobs in flight, as after many quick jobs, however slow the computer."""
    monkeypatch.setattr(Prefetch, "claim_size", lambda _, in_flight, *__: 0 if in_flight else 20)


@pytest.mark.usefixtures("large_prefetch")
@pytest.mark.all_stores
def test_jobs_that_waited_too_long_are_released_and_keep_their_order(app: Rota, go: threading.Event) -> None:
    ran: list[int] = []

    @app.task
    def step(number: int) -> None:
        go.wait(PATIENCE)
        ran.append(number)

    jobs = step.enqueue_many([(number,) for number in range(50)])
    with working(app, concurrency=1):
        eventually(lambda: jobs[19].refresh().row.excused == 1)
        assert app.stats().states[State.RUNNING] == 1
        go.set()
        eventually(lambda: len(ran) == 50)
    assert ran == list(range(50))


@pytest.mark.usefixtures("large_prefetch")
@pytest.mark.slow
def test_prefetched_jobs_are_released_when_the_jobs_ahead_of_them_are_slow(app: Rota, go: threading.Event) -> None:
    @app.task
    def step() -> None:
        go.wait(0.2)

    jobs = step.enqueue_many([()] * 20)
    with working(app, concurrency=1):
        eventually(lambda: jobs[-1].refresh().row.excused > 0)
        go.set()


@pytest.mark.usefixtures("large_prefetch")
def test_jobs_behind_a_task_that_is_known_to_be_slow_are_released_at_once(
    app: Rota, go: threading.Event, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(fetcher, "MAX_WAIT_SECONDS", 10 * PATIENCE)  # leaves only the prediction

    @app.task
    def slow(seconds: float) -> None:
        go.wait(seconds)

    with working(app, concurrency=1):
        slow.enqueue(0.6).wait(PATIENCE)
        jobs = slow.enqueue_many([(PATIENCE,)] * 5)
        eventually(lambda: [job.refresh().row.excused for job in jobs] == [0, 1, 1, 1, 1])
        go.set()


@pytest.mark.usefixtures("large_prefetch")
@pytest.mark.slow
@pytest.mark.all_stores
def test_a_claim_of_large_jobs_is_small_and_the_rest_follow_without_a_poll(app: Rota) -> None:
    claimed: list[int] = []

    @app.task
    def heavy(text: str) -> None:
        claimed.append(app.stats().states[State.RUNNING])

    heavy.enqueue_many([("x" * (MAX_CLAIM_BYTES // 8),)] * 20)
    with working(app, concurrency=1, poll=10 * PATIENCE):
        eventually(lambda: len(claimed) == 20)
    assert max(claimed) <= 8


def test_a_job_that_is_enqueued_after_a_pause_does_not_start(app: Rota) -> None:
    @app.task
    def step() -> None: ...

    with working(app):
        for _ in range(5):
            step.enqueue().wait(PATIENCE)
            time.sleep(0.05)  # lets the worker go idle, which makes the race likely
            app.pause("default")
            late = step.enqueue()
            step.using(queue="other").enqueue().wait(PATIENCE)
            assert late.refresh().row.claim == 0
            app.resume("default")
            late.wait(PATIENCE)
