"""The supervisor as PID 1 of a container, and on a system without Unix's signals and calls."""

from __future__ import annotations

import signal
from pathlib import Path

import psutil
import pytest

from rota import Rota, State
from support.capabilities import PID_NAMESPACE, may_unshare
from support.execution_log import starts
from support.patience import PATIENCE
from support.workers import eventually
from worker.supervisor.conftest import Launcher, Supervised

pytestmark = pytest.mark.slow

ORPHANS = """
import os
import subprocess
import sys

from rota import Rota

app = Rota(os.environ["SHOP_URL"])


@app.task(name="orphan", retry="0s")
def orphan(path: str) -> None:
    # A program that starts another and ends: what it leaves behind becomes a child of process 1.
    code = "import subprocess, sys; subprocess.Popen([sys.executable, '-c', f'open({sys.argv[1]!r}, \\"w\\")'])"
    subprocess.run([sys.executable, "-c", code, path], check=True)
"""

needs_namespace = pytest.mark.skipif(not may_unshare(), reason="this process may not create a PID namespace")


def first_process(started: Supervised) -> psutil.Process:
    """The one that is process 1 in its namespace."""
    [child] = eventually(lambda: psutil.Process(started.pid).children())
    return child


@needs_namespace
def test_a_supervisor_as_pid_1_honours_signals_and_leaves_no_zombies(launcher: Launcher, app: Rota) -> None:
    (launcher.folder / "orphans.py").write_text(ORPHANS)
    outer = launcher.start("--processes", "2", app="orphans:app", before=PID_NAMESPACE)
    eventually(lambda: len(app.workers()) == 2, within=PATIENCE)
    supervisor = first_process(outer)
    orphan = launcher.folder / "orphan"
    assert app.named("orphan").enqueue(str(orphan)).wait(60).status is State.SUCCEEDED
    eventually(orphan.exists)
    eventually(lambda: [child.status() for child in supervisor.children()].count(psutil.STATUS_ZOMBIE) == 0)
    eventually(lambda: len(supervisor.children()) == 2)
    supervisor.send_signal(signal.SIGHUP)
    outer.wait_for_log("rolling restart: done")
    supervisor.send_signal(signal.SIGTERM)
    assert outer.wait() == 0
    assert app.workers() == []


@needs_namespace
def test_no_process_survives_when_the_supervisor_is_killed_as_pid_1(launcher: Launcher, app: Rota) -> None:
    outer = launcher.start("--processes", "2", before=PID_NAMESPACE)
    eventually(lambda: len(app.workers()) == 2, within=PATIENCE)
    supervisor = first_process(outer)
    children = supervisor.children()
    supervisor.kill()
    outer.wait()
    assert psutil.wait_procs(children, timeout=PATIENCE)[1] == []


ELSEWHERE = """
import os
import signal
import sys

for name in ("SIGHUP", "SIGKILL", "SIGQUIT", "SIGALRM", "SIGUSR1", "SIGUSR2", "SIGCHLD", "SIGPIPE", "setitimer"):
    delattr(signal, name)
for name in ("fork", "forkpty", "killpg", "getppid", "setsid", "waitid", "WNOWAIT", "getuid", "geteuid", "register_at_fork"):
    delattr(os, name)
sys.path.insert(0, os.getcwd())
from rota.cli import main

main()
"""


def test_a_supervisor_runs_without_the_signals_and_calls_of_unix(launcher: Launcher, app: Rota, tmp_path: Path) -> None:
    (tmp_path / "elsewhere.py").write_text(ELSEWHERE)
    parent = launcher.start("--processes", "2", before=(), module="elsewhere")
    first = launcher.working(2)
    psutil.Process(first[0]).kill()
    eventually(lambda: len(app.workers()) == 2 and first[0] not in [row.pid for row in app.workers()], within=PATIENCE)
    job = app.named("quick").enqueue()
    assert job.wait(60).status is State.SUCCEEDED
    assert starts(launcher.execution_log) == 1
    parent.send(signal.SIGINT)
    assert parent.wait() == 0
    assert "Traceback" not in parent.log
