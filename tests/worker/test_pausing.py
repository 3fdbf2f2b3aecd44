"""Workers stop claiming from a queue soon after it is paused, and claim from it at once when it is resumed."""

from __future__ import annotations

import threading
import time
from collections import Counter
from typing import Any

import pytest

from rota import Limit, Rota
from rota._utils.clock import SECOND, machine_now
from rota.model import State
from rota.worker import Worker
from support.patience import PATIENCE
from support.workers import eventually, working

pytestmark = pytest.mark.all_stores

SELDOM: dict[str, Any] = {"poll": 600.0, "lease": 1800.0}
"""How a worker looks and beats by itself long after a test gave up waiting: what starts before, it was rung for."""


def sees_paused(worker: Worker, *queues: str) -> bool:
    """Whether a worker knows that these queues are paused, and no others."""
    return worker._dispatcher is not None and worker._dispatcher._poller.queues.paused == set(queues)


def wait_until_paused(worker: Worker, *queues: str) -> None:
    """Wait until it does."""
    eventually(lambda: sees_paused(worker, *queues))


@pytest.mark.parametrize("queues", [None, ["mail", "other"]], ids=["all queues", "named queues"])
def test_a_sleeping_worker_notices_a_pause_at_once_and_wakes_when_it_ends(app: Rota, queues: list[str] | None) -> None:
    @app.task(queue="mail")
    def quick() -> None: ...

    with working(app, **SELDOM, queues=queues) as worker:
        quick.enqueue().wait(PATIENCE)
        app.pause("mail")
        wait_until_paused(worker, "mail")
        jobs = quick.enqueue_many([()] * 5)
        marker = quick.using(queue="other").enqueue()
        assert marker.wait(PATIENCE).status is State.SUCCEEDED
        assert {job.refresh().status for job in jobs} == {State.QUEUED}
        app.resume("mail")
        for job in jobs:
            assert job.wait(PATIENCE).status is State.SUCCEEDED


def test_a_pause_until_a_time_ends_by_itself(app: Rota) -> None:
    @app.task(queue="mail")
    def quick() -> None: ...

    with working(app, **SELDOM) as worker:
        quick.enqueue().wait(PATIENCE)
        end = machine_now() + SECOND
        app.pause("mail", until=1.0)
        eventually(lambda: sees_paused(worker, "mail") or machine_now() > end)
        job = quick.enqueue()
        assert job.wait(PATIENCE).status is State.SUCCEEDED
        assert (job.row.claimed_at or 0) >= end


def test_a_pause_that_ends_while_a_claim_is_pending_is_followed_by_another_claim(
    app: Rota, monkeypatch: pytest.MonkeyPatch
) -> None:
    @app.task(queue="mail")
    def quick() -> None: ...

    with working(app, **SELDOM, queues=["mail"]) as worker:
        quick.enqueue().wait(PATIENCE)
        poller, fetcher = worker._dispatcher._poller, worker._dispatcher._fetcher
        eventually(lambda: poller.asleep and len(poller._poll_times) == 1)
        app.pause("mail", until=1.5)
        job = quick.enqueue()
        eventually(lambda: sees_paused(worker, "mail") or job.refresh().status is State.SUCCEEDED)
        observe_claim = fetcher.observe_claim

        def after_the_pause(*reply: Any) -> None:
            eventually(lambda: poller.check_pauses(jobs_wait=False) or not poller.queues.paused)
            observe_claim(*reply)

        monkeypatch.setattr(fetcher, "observe_claim", after_the_pause)
        worker._dispatcher.notify()
        assert job.wait(PATIENCE).status is State.SUCCEEDED


def test_a_pause_from_before_the_workers_start_is_honoured(app: Rota) -> None:
    @app.task
    def quick() -> None: ...

    app.pause("default")
    job = quick.enqueue()
    marker = quick.using(queue="other").enqueue()
    with working(app, **SELDOM):
        assert marker.wait(PATIENCE).status is State.SUCCEEDED
        assert job.refresh().status is State.QUEUED
    with working(app, **SELDOM):  # a pause outlives its workers
        marker = quick.using(queue="other").enqueue().wait(PATIENCE)
        assert job.refresh().status is State.QUEUED
        app.resume("default")
        assert job.wait(PATIENCE).status is State.SUCCEEDED


def test_a_busy_worker_finishes_running_jobs_and_releases_unstarted_ones(app: Rota) -> None:
    go = threading.Event()
    begun = threading.Semaphore(0)

    @app.task(queue="mail")
    def slow() -> None:
        begun.release()
        go.wait(PATIENCE)

    @app.task(queue="other")
    def quick() -> None: ...

    jobs = slow.enqueue_many([()] * 50)
    with working(app, **SELDOM, concurrency=2) as worker:
        assert begun.acquire(timeout=PATIENCE)
        assert begun.acquire(timeout=PATIENCE)
        app.pause("mail")
        assert worker._dispatcher is not None
        queues = worker._dispatcher._poller.queues
        # Where jobs wait in its hands it looks now and then, else before it asks for more, if its last look is a second old.
        eventually(
            lambda: not worker._slots.waiting and ("mail" in queues.paused or queues.paused_as_of < time.monotonic() - 1)
        )
        go.set()
        assert quick.enqueue().wait(PATIENCE).status is State.SUCCEEDED
        eventually(lambda: State.RUNNING not in {job.refresh().status for job in jobs})
        assert Counter(job.status for job in jobs) == {State.SUCCEEDED: 2, State.QUEUED: 48}
        app.resume("mail")
        for job in jobs:
            assert job.wait(PATIENCE).status is State.SUCCEEDED
    assert {job.attempt for job in jobs} == {1}


def test_a_job_that_becomes_due_during_a_pause_waits_for_the_resume(app: Rota) -> None:
    tried = list[int]()
    go = threading.Event()

    @app.task(queue="mail", retry=0.2, max_attempts=2)
    def fails_once() -> None:
        tried.append(1)
        if len(tried) == 1:
            go.wait(PATIENCE)
            raise ValueError("not yet")

    @app.task(queue="other")
    def quick() -> None: ...

    with working(app, **SELDOM) as worker:
        again = fails_once.enqueue()
        eventually(lambda: tried)
        app.pause("mail")
        wait_until_paused(worker, "mail")
        later = fails_once.using(delay=0.1).enqueue()
        go.set()
        eventually(lambda: {again.refresh().status, later.refresh().status} == {State.QUEUED})
        assert quick.enqueue().wait(PATIENCE).status is State.SUCCEEDED
        assert len(tried) == 1
        app.resume("mail")
        assert [job.wait(PATIENCE).status for job in (again, later)] == [State.SUCCEEDED] * 2


@pytest.mark.parametrize("store_url", ["postgres"], indirect=True)
def test_a_worker_whose_queues_are_all_paused_uses_little_cpu(app: Rota) -> None:
    @app.task(queue="mail")
    def quick() -> None: ...

    app.pause("mail")
    with working(app, **SELDOM, queues=["mail"]) as worker:
        wait_until_paused(worker, "mail")
        job = quick.enqueue()
        pause = threading.Event()
        pause.wait(1.5)  # the looks that follow falling asleep
        before = time.process_time()
        pause.wait(1.0)
        assert time.process_time() - before < 0.3
        assert job.refresh().status is State.QUEUED


def test_under_limits_a_paused_queue_takes_no_permit_from_another(app: Rota) -> None:
    one = Limit(1, name="one at a time")

    @app.task(queue="mail", concurrency=one)
    def mail() -> None: ...

    @app.task(queue="post", concurrency=one)
    def post() -> None: ...

    app.pause("mail")
    waiting = mail.enqueue_many([()] * 5)
    served = post.enqueue_many([()] * 5)
    with working(app, **SELDOM) as worker:
        for job in served:
            assert job.wait(PATIENCE).status is State.SUCCEEDED
        wait_until_paused(worker, "mail")
        assert {job.refresh().status for job in waiting} <= {State.QUEUED, State.HELD}
        app.resume("mail")
        for job in waiting:
            assert job.wait(PATIENCE).status is State.SUCCEEDED
