"""A worker that a version gate shuts out stops as in an ordinary shutdown."""

from __future__ import annotations

import threading

import pytest

from rota import Rota
from rota._utils.clock import SECOND, machine_now, monotonic
from rota.model import State
from rota.stores.base.gates import Gate
from support.app_helpers import claimed
from support.patience import PATIENCE
from support.workers import eventually, working

pytestmark = pytest.mark.all_stores

FUTURE = Gate(schema=999, layout=999)


@pytest.mark.parametrize("reconnects", [False, True])
def test_it_finishes_its_running_job_and_claims_no_other(
    app: Rota, go: threading.Event, reconnects: bool, caplog: pytest.LogCaptureFixture
) -> None:
    began = threading.Event()
    app.task(name="export", max_attempts=1)(lambda: (began.set(), go.wait(PATIENCE)))
    with working(app, concurrency=1, lease=1, shutdown_timeout=PATIENCE) as worker:
        running = app.send("export")
        assert began.wait(PATIENCE)  # a job that is only claimed would be released
        waiting = app.send("export")
        app.store.require(FUTURE)
        past_lease, shut_out_at = machine_now() + SECOND, monotonic()
        eventually(lambda: "install a newer Rota here" in caplog.text)
        if reconnects:
            worker._dispatcher._reconciler.begin()
        eventually(lambda: worker._registration.renewed_at > shut_out_at + 1)
        assert app.store.lost(10, past_lease).lost == []
        assert worker.health().live
        go.set()
        assert worker.wait(PATIENCE)
    assert (running.refresh().status, waiting.refresh().status) == (State.SUCCEEDED, State.QUEUED)
    assert "install a newer Rota here" in worker.trouble
    assert app.workers() == []


def test_it_releases_a_job_that_outlasts_the_shutdown_timeout(app: Rota, go: threading.Event) -> None:
    begun = threading.Event()
    app.task(name="export", max_attempts=1)(lambda: (begun.set(), go.wait(PATIENCE)))
    with working(app, shutdown_timeout=0.1) as worker:
        job = app.send("export")
        assert begun.wait(PATIENCE)
        app.store.require(FUTURE)
        assert worker.wait(PATIENCE)
        go.set()
    assert (job.refresh().status, job.attempt) == (State.QUEUED, 0)


def test_check_does_not_report_it_as_crashed(app: Rota) -> None:
    app.send("export")
    claimed(app)
    app.store.require(FUTURE)
    assert "fallen" not in [problem.name for problem in app.check()]
