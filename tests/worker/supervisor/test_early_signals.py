"""Signals that arrive before a process has installed its handlers, and a terminal that closes."""

from __future__ import annotations

import signal
import sys
from collections.abc import Callable

import psutil
import pytest

from rota import Rota, State
from support.execution_log import starts
from support.workers import eventually
from worker.supervisor.conftest import Launcher, Supervised

pytestmark = pytest.mark.slow

EARLY = """
import os
import signal
import sys

class Tells:
    def find_spec(self, name, path, target=None):
        if name == os.environ["SHOP_AT"] and ("ROTA_SUPERVISED" in os.environ) == (os.environ["SHOP_IN"] == "child"):
            os.kill(os.getpid(), int(os.environ["SHOP_SIGNAL"]))
        return None

from rota.cli import main
sys.meta_path.insert(0, Tells())
if __name__ == "__main__":
    main()
"""
Early = Callable[..., Supervised]


@pytest.fixture
def early(launcher: Launcher) -> Early:
    """Start a worker that sends itself a signal when it loads a module."""
    (launcher.folder / "early.py").write_text(EARLY)

    def start(*options: str, number: int, at: str, within: str = "parent") -> Supervised:
        return launcher.start(*options, module="early", SHOP_AT=at, SHOP_SIGNAL=str(int(number)), SHOP_IN=within)

    return start


@pytest.mark.parametrize("at", ["rota.cli.group", "rota.worker.supervisor.supervisor"])
@pytest.mark.full(unless="group")
def test_an_early_sighup_does_not_end_the_supervisor(launcher: Launcher, app: Rota, early: Early, at: str) -> None:
    parent = early("--processes", "1", number=signal.SIGHUP, at=at)
    parent.wait_for_log("rolling restart: done")
    launcher.working(1)
    assert parent.stopped() == 0


@pytest.mark.parametrize("number", [signal.SIGHUP, signal.SIGINT])
def test_a_worker_leaves_terminal_signals_to_its_supervisor(launcher: Launcher, app: Rota, early: Early, number: int) -> None:
    parent = early("--processes", "1", number=number, at="rota.cli.group", within="child")
    launcher.working(1)
    assert parent.stopped() == 0
    assert "another starts" not in parent.log
    assert "Traceback" not in parent.log


def test_a_supervisor_that_is_interrupted_starts_nothing(launcher: Launcher, early: Early) -> None:
    parent = early("--processes", "2", number=signal.SIGINT, at="rota.cli.commands.worker")
    assert parent.wait() == 0
    assert "Traceback" not in parent.log


@pytest.mark.parametrize(("number", "status"), [(signal.SIGHUP, -signal.SIGHUP), (signal.SIGINT, 130)])
def test_an_early_signal_ends_an_unsupervised_worker_without_output(
    launcher: Launcher, early: Early, number: int, status: int
) -> None:
    lone = early(number=number, at="rota.cli.group")
    assert lone.wait() == status
    assert lone.log == ""


ON_A_TERMINAL = """
import os, pty, signal, sys, time
ends, how, *command = sys.argv[1:]
stderr = os.dup(2)
pid, terminal = pty.fork()
if pid == 0:
    os.dup2(stderr, 2)
    if how == "nohup":
        signal.signal(signal.SIGHUP, signal.SIG_IGN)
    os.execvp(command[0], command)
while not os.access(ends, os.F_OK):
    time.sleep(0.02)
os.close(terminal)
sys.exit(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
"""


@pytest.fixture
def start_on_terminal(launcher: Launcher) -> Early:
    """Start a worker on a terminal of its own, which ends when the file `end` is there."""

    def start(*options: str, how: str) -> Supervised:
        return launcher.start(*options, before=(sys.executable, "-c", ON_A_TERMINAL, str(launcher.folder / "end"), how))

    return start


@pytest.mark.parametrize("options", [(), ("--processes", "1")], ids=["lone", "supervised"])
def test_a_worker_shuts_down_when_its_terminal_closes(
    launcher: Launcher, app: Rota, start_on_terminal: Early, options: tuple[str, ...]
) -> None:
    parent = start_on_terminal(*options, "--shutdown-timeout", "0.1s", how="plain")
    job = app.named("until").enqueue(str(launcher.folder / "never"))
    eventually(lambda: starts(launcher.execution_log, job.id) == 1)
    (launcher.folder / "end").touch()
    assert parent.wait() == 0
    assert (job.refresh().status, job.attempt, app.workers()) == (State.QUEUED, 0, [])


@pytest.mark.parametrize("options", [(), ("--processes", "1")], ids=["lone", "supervised"])
@pytest.mark.full(unless="supervised")
def test_a_worker_under_nohup_survives_its_closed_terminal(
    launcher: Launcher, app: Rota, start_on_terminal: Early, options: tuple[str, ...]
) -> None:
    parent = start_on_terminal(*options, how="nohup")
    launcher.working(1)
    (launcher.folder / "end").touch()
    if options:
        parent.wait_for_log("rolling restart: done")
    assert app.named("quick").enqueue().wait(60).status is State.SUCCEEDED
    [worker] = psutil.Process(parent.pid).children()
    worker.send_signal(signal.SIGTERM)
    assert parent.wait() == 0
