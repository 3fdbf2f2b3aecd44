"""A supervisor does not undo an operator's requests to its workers."""

from __future__ import annotations

import os
import signal
from functools import partial

import pytest

from support.app_helpers import states
from support.patience import PATIENCE
from support.workers import eventually

pytestmark = pytest.mark.slow


def test_a_process_that_replaces_a_quiet_one_is_quiet_until_it_is_resumed(launcher) -> None:
    app = launcher.app
    supervisor = launcher.start("--processes", "1", "--name", "w")
    [pid] = launcher.working(1)
    app.quiet_workers("w-1", wait=True, timeout=PATIENCE)
    job = app.named("quick").enqueue()
    for replace in (partial(os.kill, pid, signal.SIGKILL), partial(supervisor.send, signal.SIGHUP)):
        replace()
        [row] = eventually(lambda old=pid: len(rows := app.workers()) == 1 and rows[0].pid != old and rows)
        assert (row.quiet, states(job)) == (True, ["queued"])
        pid = row.pid
    app.resume_workers("w-1", wait=True, timeout=PATIENCE)
    assert job.wait(PATIENCE).status == "succeeded"
    os.kill(pid, signal.SIGKILL)
    assert app.named("quick").enqueue().wait(PATIENCE).status == "succeeded"


def test_a_stopped_worker_is_not_replaced_and_the_supervisor_exits_with_the_last(launcher) -> None:
    app = launcher.app
    supervisor = launcher.start("--processes", "2", "--name", "w")
    launcher.working(2)
    app.stop_workers("w-1", wait=True, timeout=PATIENCE)
    supervisor.send(signal.SIGHUP)
    supervisor.wait_for_log("rolling restart: done")
    launcher.working(1)
    assert ([each.name for each in app.workers()], len(launcher.loaded())) == (["w-2"], 3)
    app.stop_workers("*")
    assert (supervisor.wait(), app.workers()) == (0, [])
    assert "ERROR" not in supervisor.log


GATE = """
with open(LEDGER + ".importing", "a") as file:
    file.write("x")
while os.path.exists("slow"):
    time.sleep(0.01)
"""


@pytest.mark.parametrize(("name", "processes"), [("*", 1), ("w", 2)])
def test_a_request_reaches_a_worker_that_is_restarting(launcher, name: str, processes: int) -> None:
    app, importing = launcher.app, launcher.folder / "ledger.importing"
    with (launcher.folder / "shop.py").open("a") as module:
        module.write(GATE)
    app.quiet_workers("*")  # before the supervisor, and so not meant for it
    launcher.start("--processes", str(processes), "--name", "w")
    pid = launcher.working(processes)[0]
    assert {(row.supervisor, row.quiet) for row in app.workers()} == {("w", False)}
    (launcher.folder / "slow").touch()
    os.kill(pid, signal.SIGKILL)
    eventually(lambda: len(importing.read_text()) > processes)
    app.store.leave(next((row.id for row in app.workers() if row.pid == pid), "gone"))
    app.quiet_workers(name, wait=True, timeout=PATIENCE)
    job = app.named("quick").enqueue()
    (launcher.folder / "slow").unlink()
    *_, new = eventually(lambda: [row.quiet for row in app.workers()] == [True] * processes and app.workers())
    assert states(job) == ["queued"]
    app.resume_workers(new.id, wait=True, timeout=PATIENCE)
    assert job.wait(PATIENCE).status == "succeeded"
    os.kill(new.pid, signal.SIGKILL)
    assert app.named("quick").enqueue().wait(PATIENCE).status == "succeeded"


PROGRAM = """
def convert() -> None:
    import subprocess

    subprocess.run(["sh", "-c", "touch $$.program; exec sleep 60"], check=True)


app.task(name="in_thread", max_attempts=1)(convert)
app.task(name="isolated", max_attempts=1, isolated=True)(convert)
"""


def test_a_signal_to_every_process_uses_no_attempt_even_if_the_programs_get_it_first(launcher) -> None:
    with (launcher.folder / "shop.py").open("a") as module:
        module.write(PROGRAM)
    supervisor = launcher.start("--processes", "1")
    jobs = [launcher.app.named(name).using(max_attempts=1).enqueue() for name in ("in_thread", "isolated")]
    eventually(lambda: len(list(launcher.folder.glob("*.program"))) == 2)
    for process in reversed(supervisor.processes()):
        process.terminate()
    assert (supervisor.stopped(), states(*jobs)) == (0, ["queued", "queued"])
