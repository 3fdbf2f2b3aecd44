"""Workers that die lose no job: their jobs are rescued when their lease expires."""

from __future__ import annotations

import random
import signal
import threading
from collections import Counter
from pathlib import Path

import psutil
import pytest
from fleet import SHORT_LEASE, Fleet, rescue

from rota import Rota
from rota.admin.health.problems.kinds import ProblemKind
from rota.model import State
from support.capabilities import PID_NAMESPACE, may_unshare
from support.execution_log import account, lines, starts
from support.patience import PATIENCE
from support.workers import eventually

pytestmark = pytest.mark.all_stores


def finished(app: Rota) -> int:
    states = app.stats().states
    return states[State.SUCCEEDED] + states[State.FAILED] + states[State.CANCELLED]


@pytest.mark.timeout(300)
@pytest.mark.full(unless="postgres|redis")
@pytest.mark.slow
def test_kills_under_load_lose_no_job(app: Rota, fleet: Fleet, execution_log: Path) -> None:
    chance = random.Random(2)
    jobs = []
    for _ in range(5):
        goal = starts(execution_log) + chance.randrange(60)
        jobs += app.named("nap").using(max_attempts=25).enqueue_many([(0.006,)] * 100)
        worker = fleet.worker()
        eventually(lambda goal=goal: starts(execution_log) > goal)
        worker.kill()
        rescue(app, worker)
    fleet.worker()
    eventually(lambda: finished(app) == len(jobs))
    done = account(app, [job.id for job in jobs], execution_log)
    assert done.states == {State.SUCCEEDED: len(jobs)}
    assert done.overlaps == []
    # What a body began a second time had ended unrecorded, or was under way, in a process that was killed since.
    by_process = Counter((line.job, line.pid) for line in lines(execution_log) if line.word == "start")
    assert set(by_process.values()) == {1}
    lost = Counter(
        {job.id: sum(attempt.outcome == "lost" for attempt in job.attempts()) for job in jobs if job.id in done.repeated}
    )
    assert [job for job, times in done.repeated.items() if times > 1 + lost[job]] == []


@pytest.mark.timeout(300)
@pytest.mark.full(unless="sqlite")
@pytest.mark.slow
def test_a_job_that_kills_its_process_ends_failed_and_the_next_one_runs(app: Rota, fleet: Fleet, execution_log: Path) -> None:
    deadly = app.named("die").using(max_attempts=3).enqueue()
    harmless = app.named("quick").enqueue()
    for _ in range(3):
        assert fleet.worker(concurrency=1, lease=SHORT_LEASE).wait() == -signal.SIGKILL
    fleet.worker(concurrency=1)
    eventually(lambda: deadly.refresh().status.final and harmless.refresh().status.final)
    assert (deadly.status, deadly.attempt) == (State.FAILED, 3)
    assert "worker lost" in (deadly.reason or "")
    assert harmless.status is State.SUCCEEDED
    assert starts(execution_log, deadly.id) == 3
    assert account(app, [deadly.id, harmless.id], execution_log).overlaps == []


@pytest.mark.timeout(300)
@pytest.mark.slow
def test_a_new_worker_with_the_same_name_and_pid_rescues_the_old_ones_job(
    app: Rota, fleet: Fleet, execution_log: Path, tmp_path: Path
) -> None:
    """As a container has it that is started anew under the same host name, with its program as process 1."""
    namespace = PID_NAMESPACE if may_unshare() else ()  # without one, only the name is the same
    go = tmp_path / "go"
    job = app.named("until").enqueue(str(go))
    first = fleet.worker(name="pod-0", lease=SHORT_LEASE, before=namespace)
    eventually(lambda: starts(execution_log) == 1)
    first.kill()
    fleet.worker(name="pod-0", before=namespace)
    eventually(lambda: starts(execution_log) == 2)
    go.touch()
    assert job.wait(PATIENCE).status is State.SUCCEEDED
    assert (job.attempt, starts(execution_log)) == (2, 2)
    assert [attempt.outcome for attempt in job.attempts()] == ["lost"]
    eventually(lambda: len(app.workers()) == 1)


@pytest.mark.timeout(300)
@pytest.mark.slow
@pytest.mark.full(unless="postgres")
def test_no_job_of_a_live_worker_is_ever_rescued(app: Rota, fleet: Fleet, execution_log: Path) -> None:
    """One looks for lost jobs in a tight loop while two workers take a thousand."""
    jobs = app.named("quick").enqueue_many([()] * 1_000)
    ended = threading.Event()
    lost = []

    def keep_rescuing() -> None:
        while not ended.is_set():
            lost.extend(app.store.rescue(500).lost)

    rescuer = threading.Thread(target=keep_rescuing)
    rescuer.start()
    try:
        for _ in range(2):
            fleet.worker()
        eventually(lambda: finished(app) == 1_000, within=60)
    finally:
        ended.set()
        rescuer.join()
    assert lost == []
    done = account(app, [job.id for job in jobs], execution_log)
    assert (done.states, done.repeated) == ({State.SUCCEEDED: 1_000}, {})
    assert "ERROR" not in fleet.logs()
    assert "WARNING" not in fleet.logs()


@pytest.mark.timeout(300)
@pytest.mark.slow
def test_the_process_of_an_isolated_task_function_ends_with_its_worker(
    app: Rota, fleet: Fleet, execution_log: Path, tmp_path: Path
) -> None:
    job = app.named("until_isolated").enqueue(str(tmp_path / "never"))
    worker = fleet.worker()
    eventually(lambda: starts(execution_log) == 1)
    child = psutil.Process(lines(execution_log)[0].pid)
    worker.kill()
    child.wait(PATIENCE)
    assert job.refresh().status is State.RUNNING


@pytest.mark.timeout(300)
@pytest.mark.all_stores
def test_jobs_are_rescued_after_one_lease_whatever_their_timeout(
    app: Rota, fleet: Fleet, execution_log: Path, tmp_path: Path
) -> None:
    """Until then the worker that holds them shows in the check."""
    go = tmp_path / "go"
    jobs = [app.named(task).enqueue(str(go)) for task in ("short_until", "long_until", "until")]
    first = fleet.worker(lease=SHORT_LEASE)
    eventually(lambda: starts(execution_log) == 3)
    first.kill()
    eventually(lambda: [(problem.trouble, problem.jobs) for problem in app.check()] == [(ProblemKind.LEASE, 3)])
    fleet.worker()
    eventually(lambda: starts(execution_log) == 6)
    go.touch()
    assert [(job.wait(PATIENCE).status, job.attempt) for job in jobs] == [(State.SUCCEEDED, 2)] * 3
    assert app.check() == []


@pytest.mark.timeout(300)
@pytest.mark.slow
def test_a_bulk_enqueue_that_is_killed_half_way_stores_no_job(app: Rota, fleet: Fleet, tmp_path: Path) -> None:
    half = tmp_path / "half"
    sender = fleet.program("fault_bulk", "40000", str(half))
    eventually(half.exists)
    sender.kill()
    assert app.stats().counts == []
    assert app.send("quick").refresh().status is State.QUEUED
