"""A notification wakes an idle worker at once. The poll is the fallback for a missed notification."""

from __future__ import annotations

import threading
import time
from contextlib import closing
from typing import Any

import pytest

from rota import Rota
from rota.model import State
from rota.stores.base import Store
from rota.testing.contract.channel_helpers import notified, open_channel
from rota.testing.contract.helpers import join
from rota.worker.dispatch.dispatcher import Dispatcher
from support.patience import PATIENCE
from support.workers import eventually, working

pytestmark = [pytest.mark.slow, pytest.mark.all_stores(quick=True, memory=True)]

SELDOM: dict[str, Any] = {"poll": 600.0, "lease": 1800.0}
"""How a worker looks and beats by itself long after a test gave up waiting: what starts before, it was rung for."""

SLOW_CLAIMS = """
create function {schema}.slow() returns trigger language plpgsql as $$ begin perform pg_sleep(0.3); return new; end $$;
create trigger slow before update on {schema}.rota_jobs for each row when (new.claim > old.claim)
execute function {schema}.slow()
"""
"""A claim takes as long as on a busy server."""


def test_single_jobs_start_long_before_the_poll(app: Rota) -> None:
    @app.task
    def quick() -> None: ...

    with working(app, **SELDOM):
        for _ in range(10):
            assert quick.enqueue().wait(PATIENCE).status is State.SUCCEEDED


def test_a_full_worker_on_sqlite_does_not_wake_for_each_commit(tmp_path, monkeypatch) -> None:
    steps = []
    step = Dispatcher._step
    monkeypatch.setattr(Dispatcher, "_step", lambda self: steps.append(step(self)))
    with Rota(f"sqlite:///{tmp_path}/jobs.db") as app:

        @app.task(keep_result=True)
        def commit_often() -> float:
            steps.clear()
            began = time.monotonic()
            for _ in range(100):
                commit_often.using(delay="1h").enqueue()
                time.sleep(0.002)
            return len(steps) / (time.monotonic() - began)

        with working(app, concurrency=1, **SELDOM):
            steps_per_second = commit_often.enqueue().wait(PATIENCE).result()
    assert steps_per_second < 100


class PollRecorder:
    """The store, with a note of each look for queued jobs."""

    def __init__(self, store: Store, polls: list[str]) -> None:
        self._store = store
        self.polls = polls

    def clone(self) -> PollRecorder:
        return PollRecorder(self._store.clone(), self.polls)

    def queues(self) -> list[str]:
        self.polls.append("queues")
        return self._store.queues()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._store, name)


def test_an_idle_worker_keeps_polling_at_its_interval(app: Rota) -> None:
    recorder = PollRecorder(app.store, [])
    app._core.lazy_store._store = recorder  # type: ignore[assignment]
    with working(app, poll=0.05):
        eventually(lambda: any(row.asleep for row in app.workers()))
        recorder.polls.clear()
        eventually(lambda: len(recorder.polls) >= 10)


def test_the_first_job_on_a_new_queue_starts_promptly(app: Rota) -> None:
    with working(app, **SELDOM):
        eventually(lambda: app.workers())

        @app.task(queue="quite new")
        def quick() -> None: ...

        assert quick.enqueue().wait(PATIENCE).status is State.SUCCEEDED


def test_a_backlog_does_not_hide_a_queue_that_is_new(app: Rota) -> None:
    begun = threading.Event()

    @app.task
    def steady() -> None:
        begun.set()
        time.sleep(0.1)

    @app.task
    def urgent() -> None: ...

    steady.enqueue_many([()] * 1_200)  # which take longer than the test waits
    with working(app, **SELDOM, concurrency=2, shutdown_timeout=0.5):
        assert begun.wait(PATIENCE)
        assert urgent.using(queue="quite new", priority=100).enqueue().wait(PATIENCE).status is State.SUCCEEDED


def test_a_job_enqueued_by_another_process_starts_promptly(store_url: str) -> None:
    if store_url.startswith("memory:"):
        return  # it is one process's own
    with Rota(store_url) as app, Rota(store_url) as other:

        @app.task(name="quick")
        def quick() -> None: ...

        with working(app, **SELDOM):
            other.send("quick").wait(PATIENCE)
            assert other.send("quick").wait(PATIENCE).status is State.SUCCEEDED


def test_a_job_due_sooner_than_all_others_starts_when_due(app: Rota) -> None:
    @app.task
    def quick() -> None: ...

    quick.using(delay=3600).enqueue()
    with working(app, **SELDOM):
        eventually(lambda: app.workers())
        assert quick.using(delay=0.5).enqueue().wait(PATIENCE).status is State.SUCCEEDED


def test_a_manual_retry_wakes_the_worker(app: Rota) -> None:
    tried = []

    @app.task(max_attempts=1)
    def bad() -> None:
        tried.append(1)
        if len(tried) == 1:
            raise ValueError("no")

    with working(app, **SELDOM):
        job = bad.enqueue().wait(PATIENCE)
        assert job.retry().wait(PATIENCE).status is State.SUCCEEDED


def test_an_idle_worker_uses_little_cpu(app: Rota) -> None:
    """It neither turns in a circle nor writes: its threads use next to no time."""
    with working(app, **SELDOM):
        eventually(lambda: any(row.asleep for row in app.workers()))
        pause = threading.Event()
        pause.wait(1.5)  # the looks that follow falling asleep
        before = time.process_time()
        pause.wait(1.0)
        assert time.process_time() - before < 0.3


def test_an_outcome_is_written_promptly_though_nothing_else_happens(app: Rota) -> None:
    begun, go = threading.Event(), threading.Event()

    @app.task
    def slow() -> None:
        begun.set()
        go.wait(PATIENCE)

    with working(app, **SELDOM, concurrency=2):
        job = slow.enqueue()
        assert begun.wait(PATIENCE)
        go.set()
        assert job.wait(PATIENCE).status is State.SUCCEEDED


@pytest.mark.parametrize("store_url", ["postgres"], indirect=True)
def test_a_job_enqueued_during_a_claim_is_claimed_next(app: Rota) -> None:
    """The claim has looked before that job was there, and its answer comes after the ring."""

    @app.task
    def quick() -> None: ...

    database = app.store._database  # type: ignore[attr-defined]
    with database._pool.session(database._queries) as session:
        session.driver().execute(SLOW_CLAIMS.format(schema=database._queries.quoted).encode())
    with working(app, queues=["default"], **SELDOM):
        eventually(lambda: any(row.asleep for row in app.workers()))
        time.sleep(1.5)  # until it has looked for the last time before the poll
        jobs = [quick.enqueue()]
        time.sleep(0.1)
        jobs.append(quick.enqueue())
        assert [job.wait(PATIENCE).status for job in jobs] == [State.SUCCEEDED] * 2


@pytest.mark.parametrize("store_url", ["postgres", "redis"], indirect=True)
def test_a_delayed_job_wakes_a_worker_only_if_it_is_due_before_its_timer(app: Rota) -> None:
    with closing(app.store.clone()) as store, open_channel(store) as channel:
        store.set_idle(join(store), True)
        for delay, wakes in ((60, True), (90, False), (30, True), (45, False)):
            app.named("task").using(delay=delay).enqueue()
            assert notified(channel, PATIENCE if wakes else 0.1) is wakes
            store.promote(1)
