"""Workers that the system or their own tasks stall keep their jobs for as long as their heartbeats arrive."""

from __future__ import annotations

import os
import signal
from pathlib import Path

import pytest
from fleet import SHORT_LEASE, Fleet

from rota import Rota
from rota._utils.clock import SECOND
from rota.model import State
from support.execution_log import account, ends, starts
from support.patience import PATIENCE
from support.workers import eventually

pytestmark = pytest.mark.slow

LEASE = 3.0
"""Seconds: a machine that is crowded may keep a worker from its beats for a moment."""


@pytest.fixture
def fifo(tmp_path: Path) -> Path:
    """Who opens it waits for somebody to open the other end."""
    path = tmp_path / "fifo"
    os.mkfifo(path)
    return path


def wait_for_leases(app: Rota, leases: int) -> None:
    """Wait until all workers that are there have renewed their leases for so many leases."""
    before = {worker.id: worker.lease_until for worker in app.workers()}
    goal = int(leases * LEASE * SECOND)
    eventually(lambda: all(worker.lease_until - before[worker.id] >= goal for worker in app.workers()))


@pytest.mark.all_stores
@pytest.mark.timeout(300)
def test_a_worker_that_wakes_after_its_lease_changes_nothing_and_goes_on(
    app: Rota, fleet: Fleet, execution_log: Path, tmp_path: Path
) -> None:
    go = tmp_path / "go"
    job = app.named("until").enqueue(str(go))
    zombie = fleet.worker(lease=SHORT_LEASE)
    eventually(lambda: starts(execution_log) == 1)
    fleet.freeze(zombie)
    other = fleet.worker()
    eventually(lambda: starts(execution_log) == 2)
    go.touch()
    assert job.wait(PATIENCE).status is State.SUCCEEDED
    recorded = job.refresh().row
    other.send(signal.SIGTERM)
    assert other.wait() == 0

    zombie.send(signal.SIGCONT)
    eventually(lambda: ends(execution_log) == 2)
    eventually(lambda: "lease" in zombie.log and "lost" in zombie.log)
    more = app.named("quick").enqueue_many([()] * 20)
    for each in more:
        assert each.wait(PATIENCE).status is State.SUCCEEDED
    assert job.refresh().row == recorded
    assert recorded.worker not in {worker.id for worker in app.workers()}
    zombie.send(signal.SIGTERM)
    assert zombie.wait() == 0
    done = account(app, [job.id, *(each.id for each in more)], execution_log)
    assert done.repeated == {job.id: 2}


@pytest.mark.timeout(300)
def test_a_job_that_lasts_many_leases_runs_once(app: Rota, fleet: Fleet, execution_log: Path, tmp_path: Path) -> None:
    """In a thread and on an event loop."""
    go = tmp_path / "go"
    jobs = [app.named(task).enqueue(str(go)) for task in ("until", "auntil") * 2]
    for _ in range(2):
        fleet.worker(lease=LEASE)
    eventually(lambda: starts(execution_log) == 4 and len(app.workers()) == 2)
    wait_for_leases(app, leases=2)
    go.touch()
    for job in jobs:
        assert job.wait(PATIENCE).status is State.SUCCEEDED
    done = account(app, [job.id for job in jobs], execution_log)
    assert (done.starts, done.repeated) == (4, {})


@pytest.mark.timeout(300)
def test_a_task_function_that_holds_the_gil_may_lose_its_lease_and_then_its_outcome_is_ignored(
    app: Rota, fleet: Fleet, execution_log: Path, fifo: Path
) -> None:
    job = app.named("hog").enqueue(str(fifo))
    first = fleet.worker(lease=LEASE / 3)
    eventually(lambda: starts(execution_log) == 1)
    second = fleet.worker(lease=LEASE)
    eventually(lambda: starts(execution_log) == 2)
    wait_for_leases(app, leases=1)  # three of the first worker's
    fifo.open("w").close()
    assert job.wait(PATIENCE).status is State.SUCCEEDED
    eventually(lambda: ends(execution_log) == starts(execution_log) == 2)
    eventually(lambda: "lost" in first.log)
    for worker in (first, second):
        worker.send(signal.SIGTERM)
        assert worker.wait() == 0
    assert (job.refresh().attempt, job.status) == (2, State.SUCCEEDED)
    account(app, [job.id], execution_log)


@pytest.mark.timeout(300)
def test_an_isolated_task_function_that_holds_the_gil_keeps_its_lease(
    app: Rota, fleet: Fleet, execution_log: Path, fifo: Path
) -> None:
    job = app.named("hog_isolated_until").enqueue(str(fifo))
    for _ in range(2):
        fleet.worker(lease=LEASE)
    eventually(lambda: starts(execution_log) == 1 and len(app.workers()) == 2)
    wait_for_leases(app, leases=2)
    fifo.open("w").close()
    assert job.wait(PATIENCE).status is State.SUCCEEDED
    assert account(app, [job.id], execution_log).starts == 1
