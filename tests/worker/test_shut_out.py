"""A worker that a newer Rota shuts out stops as in an ordinary shutdown."""

from __future__ import annotations

import threading

import pytest

from rota import Rota
from rota._utils.clock import SECOND, machine_now, monotonic
from rota.errors import SchemaMismatch
from rota.model import State
from rota.testing.contract.helpers import LEASE, claim, join, queued, running, state
from support.app_helpers import claimed
from support.newer_schema import shut_out
from support.patience import PATIENCE
from support.workers import eventually, working

pytestmark = pytest.mark.all_stores


@pytest.mark.parametrize("reconnects", [False, True])
def test_a_shut_out_worker_finishes_its_running_job_and_claims_no_other(
    app: Rota, go: threading.Event, reconnects: bool, caplog: pytest.LogCaptureFixture
) -> None:
    began = threading.Event()
    app.task(name="export", max_attempts=1)(lambda: (began.set(), go.wait(PATIENCE)))
    with working(app, concurrency=1, lease=1, shutdown_timeout=PATIENCE) as worker:
        job = app.send("export")
        assert began.wait(PATIENCE)  # a job that is only claimed would be released
        waiting = app.send("export")
        shut_out(app.store)
        past_lease = machine_now() + SECOND
        shut_out_at = monotonic()
        eventually(lambda: "install a newer Rota here" in caplog.text)
        if reconnects:
            worker._dispatcher._reconciler.begin()
        eventually(lambda: worker._registration.renewed_at > shut_out_at + 1)
        assert app.store.rescue(10, past_lease).lost == []
        assert worker.health().live
        go.set()
        assert worker.wait(PATIENCE)
    assert (job.refresh().status, waiting.refresh().status) == (State.SUCCEEDED, State.QUEUED)
    assert "install a newer Rota here" in worker.trouble
    assert app.workers() == []


def test_a_shut_out_worker_releases_a_job_that_outlasts_the_shutdown_timeout(app: Rota, go: threading.Event) -> None:
    begun = threading.Event()
    app.task(name="export", max_attempts=1)(lambda: (begun.set(), go.wait(PATIENCE)))
    with working(app, shutdown_timeout=0.1) as worker:
        job = app.send("export")
        assert begun.wait(PATIENCE)
        shut_out(app.store)
        assert worker.wait(PATIENCE)
        go.set()
    assert (job.refresh().status, job.attempt) == (State.QUEUED, 0)


def test_check_does_not_report_a_shut_out_worker_as_crashed(app: Rota) -> None:
    app.send("export")
    claimed(app)
    shut_out(app.store)
    assert "fallen" not in [problem.name for problem in app.check()]


def test_a_shut_out_worker_keeps_its_lease_until_it_leaves(store) -> None:
    worker = join(store, now=machine_now())
    id = queued(store)
    claim(store, worker)
    [row] = store.workers()
    shut_out(store)
    with pytest.raises(SchemaMismatch):
        store.heartbeat(worker, [], row.lease_until - 1)
    assert store.rescue(10, row.lease_until).lost == []
    store.leave(worker, row.lease_until)
    assert (state(store, id), store.workers()) == (State.QUEUED, [])


def test_the_jobs_of_a_shut_out_worker_are_rescued_if_it_dies(store) -> None:
    now = machine_now()
    job = running(store, worker := join(store, now=now))
    queued(store)
    join(store, now=now, lease=1)  # gives the first rescue a reason to run
    shut_out(store)
    assert (store.rescue(9, now + LEASE - 1).lost, claim(store, worker)) == ([], [])
    assert [lost.id for lost in store.rescue(9, now + LEASE).lost] == [job.id]
