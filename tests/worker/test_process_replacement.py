"""An isolated process that died or froze between two jobs is replaced."""

from __future__ import annotations

import multiprocessing
import os
import signal

import psutil
import pytest

from rota import Rota
from rota.model import State
from support.patience import PATIENCE
from support.workers import eventually, working
from worker import isolated_tasks

pytestmark = pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)


@pytest.mark.slow
def test_an_idle_process_that_was_killed_costs_no_attempt(isolated: Rota) -> None:
    with working(isolated, concurrency=1):
        former = isolated_tasks.process_id.enqueue().wait(PATIENCE).result()
        os.kill(former, signal.SIGKILL)
        eventually(lambda: former not in {child.pid for child in multiprocessing.active_children()})
        job = isolated_tasks.process_id.enqueue().wait(PATIENCE)
        assert job.result() != former
        assert job.attempt == 1


@pytest.mark.slow
def test_a_process_that_does_not_start_its_next_job_is_killed(isolated: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    with working(isolated, concurrency=1):
        former = isolated_tasks.process_id.enqueue().wait(PATIENCE).result()
        os.kill(former, signal.SIGSTOP)
        with monkeypatch.context() as hurried:
            hurried.setattr("rota.execution.isolation.child.START_TIMEOUT", 0.5)
            stuck = isolated_tasks.process_id.using(max_attempts=1).enqueue().wait(PATIENCE)
        assert stuck.status is State.FAILED
        assert "timed out before it started" in (stuck.reason or "")
        assert not psutil.pid_exists(former)
        assert isolated_tasks.process_id.enqueue().wait(PATIENCE).result() != former
