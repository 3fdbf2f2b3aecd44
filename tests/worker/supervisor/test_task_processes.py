"""The processes that tasks start under `rota worker`."""

from __future__ import annotations

import signal
import sys

import pytest

from rota import Rota
from support.workers import eventually, has_exited
from worker.supervisor.conftest import Launcher

pytestmark = pytest.mark.slow

APP = "worker.forking_tasks:app"


def test_forked_children_can_be_terminated_and_can_log(launcher: Launcher, app: Rota) -> None:
    worker = launcher.start(app=APP)
    for name in ("terminate", "terminate_isolated"):
        assert app.named(name).enqueue().wait(60).result() == [-signal.SIGTERM] * 10
    app.named("log_in_child").enqueue()
    worker.wait_for_log("from the child")
    assert worker.stopped() == 0


@pytest.mark.skipif(sys.platform != "linux", reason="elsewhere, this needs a thread of the isolated process")
def test_a_killed_worker_leaves_no_process_even_if_the_task_holds_the_gil(launcher: Launcher, app: Rota) -> None:
    worker = launcher.start(app=APP)
    app.named("run_programs").enqueue(path=str(launcher.execution_log), detach=False, hold_gil=True)
    pids = eventually(lambda: launcher.execution_log.exists() and launcher.execution_log.read_text().split())
    worker.send(signal.SIGKILL)
    eventually(lambda: all(has_exited(int(pid)) for pid in pids))
