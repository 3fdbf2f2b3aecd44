"""The signal that an isolated process may get before it is killed."""

import signal
import sys

import pytest

from execution import signalled_tasks
from execution.signalled_tasks import app, handle
from rota.execution.isolation.child import StopSignal
from rota.testing import fresh_store
from support.workers import eventually, working


@pytest.mark.skipif(sys.platform == "win32", reason="it has no such signals")
@pytest.mark.parametrize(("may_succeed", "status"), [(False, "cancelled"), (True, "succeeded")])
@pytest.mark.slow(unless="cancelled")
def test_a_job_that_handles_its_signal_and_returns_succeeds_only_if_it_may(may_succeed, status, tmp_path):
    with app, working(app, concurrency=1) as worker:
        worker._children.signal_for = lambda _: StopSignal(signal.SIGUSR2, 60, may_succeed)
        job = handle.enqueue(str(file := tmp_path / "state"))
        eventually(lambda: file.exists() and file.read_text())
        job.cancel()
        assert (job.wait(60).status, file.read_text()) == (status, "handled")


@pytest.mark.skipif(sys.platform == "win32", reason="it has no such signals")
@pytest.mark.parametrize("name", [pytest.param("await_with_lock", marks=pytest.mark.slow), "swallow"])
def test_a_stopped_task_cleans_up_and_nothing_that_it_returns_counts(name, tmp_path, monkeypatch):
    monkeypatch.setattr("rota.execution.isolation.child._STOP_GRACE", 60)
    with fresh_store(app, f"sqlite:///{tmp_path}/jobs.db"), working(app, concurrency=1):
        job = getattr(signalled_tasks, name).enqueue(str(file := tmp_path / "state"))
        eventually(lambda: file.exists() and file.read_text())
        job.cancel()
        assert (job.wait(60).status, file.read_text(), job.steps()) == ("cancelled", "freed", [])


@pytest.mark.skipif(sys.platform == "win32", reason="it has no such signals")
@pytest.mark.parametrize(
    ("name", "grace", "warning"),
    [("fail_to_clean_up", 30, "cleanup raised OSError: the folder is busy"), ("clean_up_for_ever", 0.1, "may be incomplete")],
)
@pytest.mark.slow
def test_a_cleanup_that_does_not_complete_is_reported(name, grace, warning, tmp_path, monkeypatch, caplog):
    monkeypatch.setattr("rota.execution.isolation.child._STOP_GRACE", grace)
    with fresh_store(app, f"sqlite:///{tmp_path}/jobs.db"), working(app, concurrency=1):
        job = getattr(signalled_tasks, name).enqueue(str(file := tmp_path / "state"))
        eventually(lambda: file.exists() and file.read_text())
        job.cancel()
        assert job.wait(60).status == "cancelled"
        assert warning in caplog.text
        assert warning in str(job.logs())


@pytest.mark.skipif(sys.platform == "win32", reason="it has no such signals")
@pytest.mark.slow
def test_a_job_whose_program_fails_at_the_signal_of_a_shutdown_is_released(tmp_path):
    with fresh_store(app, f"sqlite:///{tmp_path}/jobs.db"):
        with working(app, concurrency=1):
            job = signalled_tasks.convert.enqueue(str(file := tmp_path / "state"))
            eventually(lambda: file.exists() and file.read_text() == "freed")
        assert (job.refresh().status, job.attempt) == ("queued", 0)
