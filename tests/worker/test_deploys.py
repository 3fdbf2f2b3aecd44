"""Old and new workers share a queue, and only the new ones know a task."""

from __future__ import annotations

import threading

import pytest

from rota import Rota, State
from rota.testing.contract.helpers import worker_row
from support.patience import PATIENCE
from support.workers import eventually, working

pytestmark = pytest.mark.all_stores

LEFT = "it was left to a worker that knows its task"


@pytest.fixture(params=[None, 5], ids=["plain", "limited"])
def old(app: Rota, request: pytest.FixtureRequest) -> Rota:
    app.task(name="old", concurrency=request.param)(lambda: None)
    return app


@pytest.fixture
def busy_worker(old: Rota) -> str:
    """The id of a live worker that knows the task `new` and claims nothing."""
    row = worker_row(queues=["default"], tasks=["new"], lease=600_000_000)
    old.store.join(row)
    return row.id


def test_jobs_stay_queued_while_a_live_worker_knows_their_task(old: Rota, busy_worker: str, monkeypatch) -> None:
    monkeypatch.setattr("rota.worker.dispatch.foreign_tasks._REFRESH_INTERVAL", 0.05)
    first = old.send("new")
    with working(old, poll=0.05):
        eventually(lambda: first.refresh().reason == LEFT)
        later = old.named("new").enqueue_many([()] * 50)
        elsewhere = old.named("new").using(queue="other").enqueue()
        assert old.send("old").wait(60).status is State.SUCCEEDED
        rows = old.store.get([job.id for job in (first, *later)])
        assert ({row.state for row in rows}, sum(row.claim for row in rows)) == ({State.QUEUED}, 1)
        eventually(lambda: "no performer is named new" in (elsewhere.refresh().reason or ""))

        old.store.leave(busy_worker)
        eventually(lambda: "no performer is named new" in (first.refresh().reason or ""))


def test_a_burst_does_not_wait_for_the_jobs_of_other_workers(old: Rota, busy_worker: str) -> None:
    foreign, own = old.send("new"), old.send("old")
    with working(old, burst=True) as worker:
        assert worker.wait(60)
    assert (foreign.refresh().status, own.refresh().status) == (State.QUEUED, State.SUCCEEDED)


def test_a_worker_that_only_finishes_its_jobs_serves_no_queue(app: Rota, go: threading.Event, monkeypatch) -> None:
    monkeypatch.setattr("rota.worker.heartbeat._RETIRE_AFTER", 0.0)
    begun = threading.Event()
    job = app.task(name="long")(lambda: (begun.set(), go.wait(PATIENCE))).enqueue()
    with working(app) as worker:
        assert begun.wait(PATIENCE)
        worker.request_stop(60)
        eventually(lambda: [row.queues for row in app.workers()] == [[]])
        go.set()
    assert job.refresh().status is State.SUCCEEDED
