"""Dead and hung worker processes are replaced, and their jobs are requeued."""

from __future__ import annotations

import os
import signal
import time
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from rota import Rota, State
from rota.worker.supervisor.config import SupervisorConfig, jittered, restart_delay
from support.execution_log import account, starts
from support.freeze import freeze
from support.patience import PATIENCE
from support.postgres_servers import PostgresServer
from support.workers import eventually, wait_for_count
from worker.supervisor.conftest import Launcher

both = pytest.mark.parametrize("url", ["sqlite", "postgres"], indirect=True)


@both
@pytest.mark.full(unless="sqlite")
def test_the_jobs_of_a_killed_process_are_requeued_long_before_its_lease_expires(launcher: Launcher, app: Rota) -> None:
    job = app.named("until").enqueue(str(launcher.folder / "go"))
    parent = launcher.start("--processes", "2", "--lease", "10m")
    launcher.working(2)
    eventually(lambda: starts(launcher.execution_log) == 1)
    [row] = [row for row in app.workers() if row.id == job.refresh().row.worker]
    os.kill(row.pid, signal.SIGKILL)
    eventually(lambda: starts(launcher.execution_log) == 2)
    (launcher.folder / "go").touch()
    assert job.wait(PATIENCE).status is State.SUCCEEDED
    assert (job.attempt, [attempt.outcome for attempt in job.attempts()]) == (2, ["lost"])
    assert row.pid not in launcher.working(2)
    parent.wait_for_log(rf"\(pid {row.pid}\) was killed by SIGKILL: another starts at once")
    assert parent.stopped() == 0


@pytest.mark.slow
def test_the_jobs_of_the_only_process_are_requeued_when_it_is_killed(launcher: Launcher, app: Rota) -> None:
    job = app.named("until").enqueue(str(launcher.folder / "go"))
    parent = launcher.start("--processes", "1", "--lease", "10m")
    [pid] = launcher.working(1)
    eventually(lambda: starts(launcher.execution_log) == 1)
    os.kill(pid, signal.SIGKILL)
    eventually(lambda: starts(launcher.execution_log) == 2)
    (launcher.folder / "go").touch()
    assert (job.wait(PATIENCE).status, job.refresh().attempt) == (State.SUCCEEDED, 2)
    assert parent.stopped() == 0


@pytest.mark.slow
def test_a_job_that_exits_its_process_with_status_zero_is_rescued_at_once(launcher: Launcher, app: Rota) -> None:
    job = app.named("leave").using(max_attempts=1).enqueue()
    parent = launcher.start("--processes", "1", "--lease", "10m")
    assert job.wait(PATIENCE).status is State.FAILED
    assert "worker lost" in (job.reason or "")
    parent.wait_for_log(r"exited with status 0: another starts at once")
    launcher.working(1)
    assert parent.stopped() == 0


@pytest.mark.slow
@pytest.mark.full
def test_a_job_that_kills_its_process_ends_failed_and_the_next_one_runs(launcher: Launcher, app: Rota) -> None:
    deadly = app.named("die").using(max_attempts=3).enqueue()
    parent = launcher.start("--processes", "2", "--concurrency", "1")
    harmless = app.named("quick").enqueue()
    wait_for_count(lambda: deadly.refresh().attempt, 3)
    eventually(lambda: deadly.refresh().status.final and harmless.refresh().status.final, within=PATIENCE)
    assert (deadly.status, deadly.attempt) == (State.FAILED, 3)
    assert "worker lost" in (deadly.reason or "")
    assert harmless.status is State.SUCCEEDED
    assert account(app, [deadly.id, harmless.id], launcher.execution_log).starts == 4
    launcher.working(2)
    assert parent.stopped() == 0


@pytest.mark.slow
def test_restarts_back_off_while_processes_die_soon_after_their_start(launcher: Launcher, app: Rota) -> None:
    parent = launcher.start("--processes", "1")
    for number, delay in enumerate(["at once", "in 1 s", "in 2 s"], 1):
        [pid] = launcher.working(1) if number == 1 else eventually(lambda: [p.pid for p in parent.processes()], within=PATIENCE)
        os.kill(pid, signal.SIGKILL)
        assert parent.wait_for_log(rf"\(pid {pid}\) was killed by SIGKILL: another starts (.*)") == [delay]
    assert parent.log.count("another starts") == 3
    assert parent.stopped() == 0


@pytest.mark.slow
def test_the_restart_delay_and_the_jitter_are_bounded() -> None:
    assert [restart_delay(deaths) for deaths in (1, 2, 3, 100)] == [0.0, 1.0, 2.0, 30.0]
    assert {jittered(10) for _ in range(500)} <= set(range(9, 11))
    assert SupervisorConfig(["x"], processes=2).names() == [None, None]


@pytest.mark.slow
def test_a_frozen_process_is_killed_and_replaced(launcher: Launcher, app: Rota) -> None:
    job = app.named("until").enqueue(str(launcher.folder / "go"))
    parent = launcher.start("--processes", "2", "--lease", "1s", "--wedged-after", "4s")
    launcher.working(2)
    eventually(lambda: starts(launcher.execution_log) == 1)
    [row] = [row for row in app.workers() if row.id == job.refresh().row.worker]
    freeze(row.pid, launcher.url)
    parent.wait_for_log(rf"\(pid {row.pid}\) has been unresponsive for \d s and is killed")
    (launcher.folder / "go").touch()
    assert (job.wait(PATIENCE).status, job.refresh().attempt) == (State.SUCCEEDED, 2)
    assert row.pid not in launcher.working(2)
    assert parent.stopped() == 0


DEADLOCK = """
import gc
import os

from support.execution_log import noted
from rota import Rota
from rota.worker.slots import Slots

app = Rota(os.environ["SHOP_URL"])


@app.task(name="deadlock", retry="0s")
def deadlock() -> None:
    [slots] = [each for each in gc.get_objects() if isinstance(each, Slots)]
    slots._lock.acquire()


@app.task(name="quick", retry="0s")
def quick() -> None:
    with noted(os.environ["SHOP_LEDGER"]):
        pass
"""


@pytest.mark.slow
def test_a_deadlocked_process_is_killed_while_another_makes_progress(launcher: Launcher, app: Rota) -> None:
    (launcher.folder / "locks.py").write_text(DEADLOCK)
    parent = launcher.start("--processes", "2", "--lease", "1s", "--wedged-after", "4s", app="locks:app")
    launcher.working(2)
    stuck = app.named("deadlock").using(max_attempts=1).enqueue()
    [pid] = eventually(lambda: [row.pid for row in app.workers() if row.id == stuck.refresh().row.worker])
    ids = []

    def killed() -> bool:
        ids.append(app.named("quick").enqueue().id)
        return f"(pid {pid}) has made no progress for " in parent.log

    eventually(killed, within=PATIENCE)
    eventually(lambda: stuck.refresh().status.final, within=PATIENCE)
    assert (stuck.status, stuck.attempt) == (State.FAILED, 1)
    eventually(lambda: app.stats().states[State.SUCCEEDED] == len(ids), within=PATIENCE)
    assert pid not in launcher.working(2)
    assert parent.stopped() == 0


HOG = """
import ctypes
import os

from support.execution_log import noted
from rota import Rota

app = Rota(os.environ["SHOP_URL"])


@app.task(name="hog", retry="0s")
def hog() -> None:
    with noted(os.environ["SHOP_LEDGER"]):
        ctypes.PyDLL(None).usleep(2_000_000)
"""


@pytest.mark.slow
def test_a_process_whose_task_holds_the_gil_for_longer_than_the_lease_is_not_killed(launcher: Launcher, app: Rota) -> None:
    (launcher.folder / "hogs.py").write_text(HOG)
    job = app.named("hog").using(max_attempts=1).enqueue()
    parent = launcher.start("--processes", "1", "--lease", "1s", "--wedged-after", "60s", app="hogs:app")
    eventually(lambda: job.refresh().status.final)
    assert starts(launcher.execution_log) == 1  # whether its end counts is up to who looked at the lease meanwhile
    assert parent.stopped() == 0
    assert "killed" not in parent.log


@pytest.mark.slow
def test_a_supervisor_frozen_with_its_workers_kills_none_after_resuming(launcher: Launcher, app: Rota) -> None:
    """As a container that is paused, or a machine that sleeps: the supervisor knows that it was held up itself."""
    parent = launcher.start("--processes", "2", "--lease", "1s", "--wedged-after", "4s")
    pids = launcher.working(2)
    frozen = [psutil.Process(parent.pid), *parent.processes()]
    for process in frozen:
        process.suspend()
    until = time.monotonic() + 7
    eventually(lambda: time.monotonic() > until)
    for process in reversed(frozen):
        process.resume()
    assert app.named("quick").enqueue().wait(PATIENCE).status is State.SUCCEEDED
    assert sorted(process.pid for process in parent.processes()) == sorted(pids)
    assert "killed" not in parent.log
    assert parent.stopped() == 0


@pytest.fixture
def disposable_server(tmp_path: Path) -> Iterator[tuple[PostgresServer, Launcher]]:
    """A server that the test may stop, and a launcher of workers on it."""
    server = PostgresServer()
    try:
        server.start()
        with Rota(server.url()) as app:
            app.store.open()
            launcher = Launcher(tmp_path, server.url(), app)
            try:
                yield server, launcher
            finally:
                launcher.close()
    finally:
        server.close()


@pytest.mark.slow
def test_an_unavailable_or_hung_database_ends_no_worker(disposable_server: tuple[PostgresServer, Launcher]) -> None:
    """Although nobody gets on with it for longer than a process may be silent."""
    server, launcher = disposable_server
    parent = launcher.start("--processes", "2", "--lease", "1s", "--wedged-after", "4s")
    pids = launcher.working(2)
    server.stop()
    parent.wait_for_log("the store is unavailable", times=4)
    server.start()
    parent.wait_for_log("the store is available again", times=2)
    with server.paused():
        until = time.monotonic() + 8
        eventually(lambda: time.monotonic() > until)
    assert launcher.app.named("quick").enqueue().wait(PATIENCE).status is State.SUCCEEDED
    assert sorted(process.pid for process in parent.processes()) == sorted(pids)
    assert "killed" not in parent.log
    assert parent.stopped() == 0
