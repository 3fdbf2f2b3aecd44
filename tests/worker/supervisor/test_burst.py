"""`rota worker --burst` with several processes."""

from __future__ import annotations

import pytest

from rota import Rota
from rota.model import State
from support.execution_log import starts
from support.workers import eventually
from worker.supervisor.conftest import Launcher

pytestmark = pytest.mark.slow


def test_idle_processes_stay_until_the_last_job_ends(launcher: Launcher, app: Rota) -> None:
    gate = launcher.folder / "gate"
    long = app.named("until").enqueue(path=str(gate))
    parent = launcher.start("--burst", "--processes", "2", "--concurrency", "1")
    launcher.working(2)
    eventually(lambda: starts(launcher.execution_log, long.id) == 1)
    assert app.named("quick").enqueue().wait(60).status is State.SUCCEEDED
    gate.touch()
    assert parent.wait() == 0
    assert long.refresh().status is State.SUCCEEDED
    assert len(launcher.loaded()) == 2
    assert app.workers() == []


def test_a_process_that_a_job_exits_is_replaced_and_the_job_is_retried(launcher: Launcher, app: Rota) -> None:
    job = app.named("leave").using(max_attempts=2).enqueue()
    assert launcher.start("--burst", "--processes", "1").wait() == 0
    assert (job.refresh().status, job.attempt) == (State.FAILED, 2)


def test_burst_cannot_be_combined_with_reload(launcher: Launcher) -> None:
    worker = launcher.start("--burst", "--reload")
    assert worker.wait() == 2
    assert "use only one of them" in worker.log
