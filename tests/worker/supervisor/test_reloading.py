"""`--reload` restarts the workers when the content of a Python file changes, and only then."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from rota import Rota, State
from support.execution_log import starts
from support.patience import PATIENCE
from support.workers import eventually
from worker.supervisor.conftest import Launcher, Supervised

pytestmark = pytest.mark.slow

CHANGED = r"\d\d:\d\d:\d\d (.*) changed: releasing jobs and restarting workers"


@pytest.fixture
def package(launcher: Launcher) -> Path:
    """The launcher's app as a package of its own, below the directory that its store and log are in."""
    folder = launcher.folder / "stall"
    folder.mkdir()
    (folder / "__init__.py").touch()
    (folder / "words.py").write_text("GREETING = 'hello'\n")
    text = (launcher.folder / "shop.py").read_text().replace("app = Rota(", "from stall.words import GREETING\n\napp = Rota(")
    (folder / "tasks.py").write_text(text)
    return folder


@pytest.fixture
def parent(launcher: Launcher, package: Path) -> Iterator[Supervised]:
    started = launcher.start("--reload", app="stall.tasks:app")
    launcher.working(1)
    yield started
    assert started.stopped() == 0


def test_only_changed_python_code_triggers_a_reload(parent: Supervised, launcher: Launcher, package: Path, app: Rota) -> None:
    [before] = launcher.working(1)
    (package / "words.py").read_text()
    (package / "words.py").touch()
    (package / "words.py").chmod(0o600)
    os.utime(package / "tasks.py", (1, 1))
    with (package / "words.py").open("r+") as file:  # as it was, and never empty meanwhile
        file.write((package / "words.py").read_text())
    (package / "notes.txt").write_text("no code")
    (package / "shop.log").write_text("a line")
    (package / "data.db").write_text("rows")
    (package / "__pycache__").mkdir(exist_ok=True)
    (package / "__pycache__" / "words.cpython-311.pyc").write_bytes(b"\0")
    (package / "__pycache__" / "words.py").write_text("x = 1")
    assert app.named("quick").enqueue().wait(60).status is State.SUCCEEDED
    (package / "late.txt").write_text("LATE = True\n")
    (package / "late.txt").rename(package / "late.py")  # whole at once, or it might be seen to change twice
    assert parent.wait_for_log(CHANGED) == ["late.py"]
    eventually(lambda: [row.pid for row in app.workers()] not in ([], [before]), within=PATIENCE)
    assert parent.log.count("changed: ") == 1
    assert "watchfiles" not in parent.log
    assert ") runs 1 worker\n" in parent.log
    assert launcher.working(1) == launcher.loaded()[-1:]
    assert len(launcher.loaded()) == 2


def test_a_reload_releases_a_running_job_and_it_starts_again(
    parent: Supervised, launcher: Launcher, package: Path, app: Rota
) -> None:
    job = app.named("until").using(max_attempts=1).enqueue(str(launcher.folder / "go"))
    eventually(lambda: starts(launcher.execution_log) == 1)
    (package / "new.py").write_text("NEW = True\n")
    assert parent.wait_for_log(CHANGED) == ["new.py"]
    eventually(lambda: starts(launcher.execution_log) == 2, within=PATIENCE)
    assert job.refresh().attempt == 1
    (launcher.folder / "go").touch()
    assert job.wait(60).status is State.SUCCEEDED
    assert job.row.excused == 1


def test_an_import_error_is_shown_and_the_supervisor_waits_for_the_next_change(
    parent: Supervised, launcher: Launcher, package: Path, app: Rota
) -> None:
    (package / "words.py").write_text("GREETING = \n")
    parent.wait_for_log("during startup: waiting for a file to change")
    assert parent.log.count("SyntaxError: ") == 1
    assert parent.processes() == []
    assert app.workers() == []
    (package / "words.py").write_text("GREETING = 'there you are'\n")
    launcher.working(1)
    assert app.named("quick").enqueue().wait(60).status is State.SUCCEEDED


@pytest.mark.full
def test_an_import_error_at_startup_also_waits_for_the_next_change(launcher: Launcher, package: Path, app: Rota) -> None:
    (package / "words.py").write_text("GREETING = \n")
    parent = launcher.start("--reload", "--processes", "2", app="stall.tasks:app")
    parent.wait_for_log("during startup: waiting for a file to change", times=2)
    (package / "words.py").write_text("GREETING = 'late'\n")
    launcher.working(2)
    assert parent.stopped() == 0


def test_reload_without_watchfiles_names_the_missing_package(launcher: Launcher, package: Path) -> None:
    (launcher.folder / "without.py").write_text(
        "import sys\nsys.modules['watchfiles'] = None\nfrom rota.cli import main\nmain()\n"
    )
    parent = launcher.start("--reload", app="stall.tasks:app", module="without")
    assert parent.wait() == 1
    assert parent.log == "rota: --reload needs the package watchfiles: pip install 'rota[reload]'\n"


def test_reload_dir_chooses_the_watched_directories(launcher: Launcher, package: Path, app: Rota) -> None:
    other = launcher.folder / "library"
    other.mkdir()
    parent = launcher.start("--reload", "--reload-dir", "library", app="stall.tasks:app")
    [before] = launcher.working(1)
    (package / "words.py").write_text("GREETING = 'unheard'\n")
    (other / "tools.py").write_text("x = 1\n")
    assert parent.wait_for_log(CHANGED) == ["tools.py"]
    eventually(lambda: [row.pid for row in app.workers()] not in ([], [before]), within=PATIENCE)
    assert parent.stopped() == 0
