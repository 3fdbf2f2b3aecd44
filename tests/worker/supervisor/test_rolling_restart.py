"""SIGHUP replaces one process after another, so that they run new code and a worker is always running."""

from __future__ import annotations

import re
import signal
from pathlib import Path

import psutil
import pytest

from rota import Rota, State
from rota.worker.supervisor.child import Slot
from rota.worker.supervisor.rolling_restart import RollingRestart
from support.execution_log import account, starts
from support.patience import PATIENCE
from support.workers import eventually
from worker.supervisor.conftest import Launcher

both = pytest.mark.parametrize("url", ["sqlite", "postgres"], indirect=True)
DONE = "rolling restart: done, every worker is a new process"


@pytest.mark.slow
def test_processes_are_replaced_one_by_one_while_running_jobs_finish(launcher: Launcher, app: Rota) -> None:
    go = launcher.folder / "go"
    jobs = app.named("until").enqueue_many([(str(go),)] * 2)
    parent = launcher.start("--processes", "2", "--concurrency", "1")
    before = launcher.working(2)
    eventually(lambda: starts(launcher.execution_log) == 2)
    parent.send(signal.SIGHUP)
    parent.wait_for_log(DONE)
    assert re.findall(r"worker (\d) \(pid \d+\) is being replaced", parent.log) == ["1", "2"]
    go.touch()
    eventually(lambda: all(job.refresh().status is State.SUCCEEDED for job in jobs))
    assert not {*before} & {*launcher.working(2)}
    assert {job.attempt for job in jobs} == {1}
    assert parent.stopped() == 0


@pytest.mark.slow
def test_new_processes_run_the_new_code_behind_a_changed_symlink(launcher: Launcher, app: Rota, tmp_path: Path) -> None:
    for release in ("one", "two"):
        (tmp_path / release).mkdir()
        text = (tmp_path / "shop.py").read_text().replace('name="quick"', f'name="{release}"')
        (tmp_path / release / "release.py").write_text(text)
    (tmp_path / "current").symlink_to("one")
    parent = launcher.start("--processes", "2", "--app-dir", "current", app="release:app")
    launcher.working(2)
    (tmp_path / "next").symlink_to("two")
    (tmp_path / "next").rename(tmp_path / "current")
    parent.send(signal.SIGHUP)
    parent.wait_for_log(DONE)
    assert app.send("two").wait(60).status is State.SUCCEEDED
    assert parent.stopped() == 0


@pytest.mark.slow
def test_a_process_that_fails_to_start_aborts_the_restart_and_the_old_ones_keep_running(launcher: Launcher, app: Rota) -> None:
    parent = launcher.start("--processes", "2")
    before = launcher.working(2)
    good = (launcher.folder / "shop.py").read_text()
    (launcher.folder / "shop.py").write_text(good + "\nthis is no Python\n")
    parent.send(signal.SIGHUP)
    parent.wait_for_log(r"rolling restart: worker 1 \(pid \d+\) exited with status 1 during startup, so no more are replaced")
    assert sorted(process.pid for process in parent.processes()) == sorted(before)
    assert app.named("quick").enqueue().wait(60).status is State.SUCCEEDED
    (launcher.folder / "shop.py").write_text(good)
    parent.send(signal.SIGHUP)
    parent.wait_for_log(DONE)
    # Only now is it certain that the first restart never went on to worker 2.
    assert re.findall(r"worker (\d) \(pid \d+\) is being replaced", parent.log) == ["1", "1", "2"]
    assert parent.log.count("SyntaxError: ") == 1
    assert not {*before} & {*launcher.working(2)}
    assert parent.stopped() == 0


def test_a_failure_leaves_no_process_due_until_the_next_restart() -> None:
    restart = RollingRestart()
    slots = [Slot(number, name=None, start_at=0.0) for number in (1, 2, 3)]
    restart.begin(slots)
    assert restart.next() == (slots[0], "rolling restart")
    assert restart.fail(slots[0])
    assert (restart.next(), [restart.includes(slot) for slot in slots]) == (None, [False] * 3)
    restart.begin(slots)
    for slot in slots:
        assert (restart.next(), restart.next()) == ((slot, "rolling restart"), None)
        assert restart.done(slot) == (slot is slots[-1])


@pytest.mark.slow
def test_a_stop_during_a_rolling_restart_ends_all_processes(launcher: Launcher, app: Rota) -> None:
    parent = launcher.start("--processes", "2")
    launcher.working(2)
    parent.send(signal.SIGHUP)
    parent.wait_for_log("is being replaced")
    children = parent.processes()
    assert parent.stopped() == 0
    assert psutil.wait_procs(children, timeout=PATIENCE)[1] == []
    assert app.workers() == []


@pytest.mark.full
def test_two_overlapping_restarts_leave_every_process_on_the_newest_code(launcher: Launcher, app: Rota) -> None:
    parent = launcher.start("--processes", "2")
    launcher.working(2)
    parent.send(signal.SIGHUP)
    parent.wait_for_log("is being replaced")
    (launcher.folder / "shop.py").write_text((launcher.folder / "shop.py").read_text().replace('name="quick"', 'name="newest"'))
    parent.send(signal.SIGHUP)
    parent.wait_for_log(DONE)
    eventually(
        lambda: [row.tasks for row in app.workers()] == [["die", "leave", "newest", "single", "until"]] * 2, within=PATIENCE
    )
    assert parent.stopped() == 0


@pytest.mark.slow
@both
@pytest.mark.full(unless="sqlite")
def test_jobs_enqueued_during_a_restart_run_once_each_and_no_worker_is_missing(launcher: Launcher, app: Rota) -> None:
    parent = launcher.start("--processes", "2")
    launcher.working(2)
    parent.send(signal.SIGHUP)
    ids: list[str] = []
    fewest = 2

    def enqueued_until_done() -> bool:
        nonlocal fewest
        fewest = min(fewest, len(app.workers()))
        ids.extend(job.id for job in app.named("quick").enqueue_many([()] * 5))
        return DONE in parent.log

    eventually(enqueued_until_done, within=PATIENCE)
    eventually(lambda: app.stats().states[State.SUCCEEDED] == len(ids), within=PATIENCE)
    done = account(app, ids, launcher.execution_log)
    assert (done.starts, done.repeated, fewest) == (len(ids), {}, 2)
    assert parent.stopped() == 0


@pytest.mark.full
def test_two_deploys_during_one_job_use_up_no_attempt(launcher: Launcher, app: Rota) -> None:
    job = app.named("until").using(max_attempts=1).enqueue(str(launcher.folder / "go"))
    parent = launcher.start("--processes", "1", "--shutdown-timeout", "0.1s")
    for deploy in (1, 2):
        eventually(lambda deploy=deploy: starts(launcher.execution_log) == deploy, within=PATIENCE)
        parent.send(signal.SIGHUP)
        parent.wait_for_log(DONE, times=deploy)
    eventually(lambda: starts(launcher.execution_log) == 3, within=PATIENCE)
    (launcher.folder / "go").touch()
    assert job.wait(PATIENCE).status is State.SUCCEEDED
    assert (job.attempt, job.row.excused) == (1, 2)
    assert parent.stopped() == 0


@pytest.mark.full
def test_a_restart_frees_the_permits_of_released_jobs(launcher: Launcher, app: Rota) -> None:
    jobs = app.named("single").enqueue_many([(str(launcher.folder / "go"),)] * 2)
    parent = launcher.start("--processes", "2", "--shutdown-timeout", "0.1s")
    eventually(lambda: starts(launcher.execution_log) == 1)
    launcher.working(2)
    parent.send(signal.SIGHUP)
    parent.wait_for_log(DONE)
    eventually(lambda: starts(launcher.execution_log) >= 2, within=PATIENCE)
    (launcher.folder / "go").touch()
    assert [(job.wait(PATIENCE).status, job.refresh().attempt) for job in jobs] == [(State.SUCCEEDED, 1)] * 2
    assert parent.stopped() == 0
