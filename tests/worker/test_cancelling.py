"""A cancelled job does not start, and a running one is interrupted where that is possible."""

from __future__ import annotations

import asyncio
import random
import threading
from pathlib import Path

import pytest

from rota import Rota, current_job
from rota.errors import JobNotFound
from rota.model import State
from support.execution_log import account, noted, starts
from support.patience import PATIENCE
from support.workers import eventually, working


def test_a_job_cancelled_while_it_waits_never_starts(app: Rota) -> None:
    busy, go, begun = threading.Event(), threading.Event(), threading.Event()

    @app.task
    def first() -> None:
        busy.set()
        go.wait(PATIENCE)

    @app.task
    def second() -> None:
        begun.set()

    with working(app, concurrency=1):
        one = first.enqueue()
        other = second.enqueue()
        assert busy.wait(PATIENCE)
        assert other.cancel() is State.CANCELLED
        go.set()
        assert one.wait(PATIENCE).status is State.SUCCEEDED
    assert other.refresh().status is State.CANCELLED
    assert not begun.is_set()


@pytest.mark.all_stores
def test_a_running_coroutine_is_cancelled_and_cleans_up(app: Rota) -> None:
    begun, cleaned = threading.Event(), threading.Event()

    @app.task
    async def slow() -> None:
        begun.set()
        try:
            await asyncio.sleep(PATIENCE)
        finally:
            await asyncio.sleep(0)
            cleaned.set()

    with working(app):
        job = slow.using(queue="Emails-2").enqueue()
        assert begun.wait(PATIENCE)
        assert app.cancel(job.id) is State.RUNNING
        assert job.wait(PATIENCE).status is State.CANCELLED
    assert cleaned.is_set()


def test_jobs_on_a_queue_that_the_caller_never_named_are_cancelled(store_url: str) -> None:
    if store_url.startswith("memory:"):
        return  # it is one app's own
    begun = threading.Event()
    with Rota(store_url) as app, Rota(store_url) as stranger:

        @app.task(queue="Emails-2")
        async def slow() -> None:
            begun.set()
            await asyncio.sleep(PATIENCE)

        with working(app, queues=["Emails-2"], concurrency=1):
            running = slow.enqueue()
            assert begun.wait(PATIENCE)
            waiting = slow.using(key="a:b c").enqueue()
            later = slow.using(delay=3600).enqueue()
            assert stranger.cancel(waiting.id) is stranger.cancel(later.id) is State.CANCELLED
            assert stranger.cancel(running.id) is State.RUNNING
            for job in (running, waiting, later):
                assert job.wait(PATIENCE).status is State.CANCELLED


def test_a_sync_task_function_may_check_for_a_cancel_and_end(app: Rota) -> None:
    begun = threading.Event()

    @app.task
    def slow() -> None:
        begun.set()
        eventually(lambda: current_job().should_stop)
        raise RuntimeError("asked to stop")

    with working(app):
        job = slow.enqueue()
        assert begun.wait(PATIENCE)
        job.cancel()
        assert job.wait(PATIENCE).status is State.CANCELLED


@pytest.mark.all_stores
def test_a_task_function_that_finishes_in_spite_of_the_cancel_has_succeeded(app: Rota) -> None:
    begun = threading.Event()

    @app.task(keep_result=True)
    def slow() -> str:
        begun.set()
        eventually(lambda: current_job().should_stop)
        return "done"

    with working(app):
        job = slow.enqueue()
        assert begun.wait(PATIENCE)
        job.cancel()
        assert job.wait(PATIENCE).result() == "done"


def test_a_prefetched_job_that_is_cancelled_does_not_start(app: Rota) -> None:
    """Quick jobs teach the worker to claim ahead; what it holds then is cancelled behind a slow one."""
    go = threading.Event()
    ran = []

    @app.task
    def quick(number: int) -> None:
        ran.append(number)
        if number == 200:
            go.wait(PATIENCE)

    jobs = quick.enqueue_many([(number,) for number in range(300)])
    with working(app, concurrency=1):
        eventually(lambda: 200 in ran)
        results = [job.cancel() for job in jobs[201:]]
        for job in jobs[201:]:
            assert job.wait(PATIENCE).status is State.CANCELLED
        go.set()
        assert jobs[200].wait(PATIENCE).status is State.SUCCEEDED
    assert ran == list(range(201))
    assert set(results) <= {State.CANCELLED, State.RUNNING}


@pytest.mark.all_stores
def test_a_job_whose_cancel_wins_the_race_with_its_claim_never_starts(app: Rota, execution_log: Path) -> None:
    """Cancels race the claims: what was answered `cancelled` never begins."""

    @app.task
    def quick() -> None:
        with noted(execution_log):
            pass

    jobs = quick.enqueue_many([()] * 100)
    shuffled = random.Random(7).sample(jobs, len(jobs))
    results: dict[str, State] = {}

    def cancel(some: list) -> None:
        for job in some:
            results[job.id] = job.cancel()

    with working(app, concurrency=4):
        threads = [threading.Thread(target=cancel, args=(shuffled[start::2],)) for start in range(2)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join(60)
        for job in jobs:
            job.wait(PATIENCE)
    done = account(app, [job.id for job in jobs], execution_log)
    assert done.repeated == {}
    begun = starts(execution_log)
    in_time = [job for job, result in results.items() if result is State.CANCELLED]
    assert len(results) == 100
    for job in in_time:
        assert app.get(job).status is State.CANCELLED
    assert not any(starts(execution_log, job) for job in in_time[:50])
    assert begun + len(in_time) <= 100


def test_cancelling_a_deleted_job_raises_job_not_found(app: Rota) -> None:
    @app.task
    def quick() -> None: ...

    job = quick.enqueue()
    job.delete()
    with pytest.raises(JobNotFound, match=job.id):
        job.cancel()
