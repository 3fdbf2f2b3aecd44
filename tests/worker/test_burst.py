"""A worker in burst mode runs what is due and then stops."""

from __future__ import annotations

import threading
from typing import Any

import pytest

from rota import Every, Rota
from rota.model import State
from rota.stores.base import Store
from rota.worker import Worker
from rota.worker.burst import Burst
from support.apps import Clock
from support.patience import PATIENCE
from support.workers import eventually, working

one_store = pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)


def burst(app: Rota, queues: list[str] | None = None) -> None:
    with working(app, burst=True, queues=queues) as worker:
        assert worker.wait(60)
        assert worker.trouble is None


def test_a_burst_runs_due_jobs_and_those_they_enqueue_and_leaves_the_rest(app: Rota) -> None:
    ran: list[int] = []

    @app.task
    def count_down(n: int) -> None:
        ran.append(n)
        if n:
            count_down.enqueue(n - 1)

    count_down.using(delay=0.001).enqueue(3)
    left = [count_down.using(delay=3600).enqueue(9), *(count_down.using(queue=q).enqueue(9) for q in ("other", "paused"))]
    app.pause("paused")
    burst(app, ["default", "paused"])
    assert ran == [3, 2, 1, 0]
    assert [job.refresh().status for job in left] == [State.SCHEDULED, State.QUEUED, State.QUEUED]


def test_a_burst_waits_for_jobs_that_a_rate_limit_holds(app: Rota) -> None:
    @app.task(rate="2/s")
    def call() -> None: ...

    jobs = [call.enqueue() for _ in range(3)]
    burst(app)
    assert {job.refresh().status for job in jobs} == {State.SUCCEEDED}


@one_store
def test_a_burst_does_not_wait_for_the_jobs_of_a_paused_limit(app: Rota) -> None:
    job = app.task(name="call", rate="2/s")(lambda: None).enqueue()
    app.pause_limit("rate of call")
    burst(app)
    assert job.refresh().status is State.HELD


@one_store
def test_a_burst_runs_more_due_schedules_than_one_batch(app: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.tasks.schedules.stored._BATCH", 2)
    app.clock = clock = Clock()
    ran: list[int] = []
    hooked: list[object] = []
    checks: list[bool] = []
    idle_between_batches: list[bool] = []
    step = Burst.step

    def note_check(self: Burst, store: Store, idle: bool, *others: Any) -> None:
        checks.append(idle)
        step(self, store, idle, *others)

    @app.task
    def poll(feed: int) -> None:
        ran.append(feed)

    for feed in range(5):
        poll.save_schedule(Every("1h", name=str(feed)), feed)
    clock.forward(3600)

    @app.on_enqueue
    def hold_second_batch(call: object) -> None:
        """Let the worker run out of jobs, and check several times whether it is idle."""
        hooked.append(call)
        if len(hooked) == 3:
            eventually(lambda: len(app.jobs(status="succeeded")) == 2 or any(checks))
            earlier = len(checks)
            eventually(lambda: len(checks) > earlier + 3 or any(checks))
            idle_between_batches.append(any(checks))

    monkeypatch.setattr(Burst, "step", note_check)
    with working(app, burst=True, poll=0.05) as worker:
        assert worker.wait(PATIENCE)
    assert (idle_between_batches, sorted(ran), worker.trouble) == ([False], [0, 1, 2, 3, 4], None)


@one_store
def test_a_burst_runs_a_job_that_a_hook_enqueues(app: Rota) -> None:
    ran: list[str] = []

    @app.task
    def step(name: str) -> None:
        ran.append(name)

    @app.on_success
    def follow_up(*_: object) -> None:
        if ran == ["first"]:
            threading.Event().wait(0.5)  # slower than the worker's checks
            step.enqueue("second")

    step.enqueue("first")
    burst(app)
    assert ran == ["first", "second"]


@one_store
def test_a_burst_does_not_wait_for_the_jobs_of_other_workers(app: Rota, go: threading.Event) -> None:
    begun = threading.Event()

    @app.task
    def long() -> None:
        begun.set()
        go.wait()

    with working(app):
        job = long.enqueue()
        assert begun.wait(PATIENCE)
        assert Worker(app, burst=True).run() == 0
        assert job.refresh().status is State.RUNNING
        go.set()
