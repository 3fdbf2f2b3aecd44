"""An isolated task's process loads the app as its worker did, and enqueues into the worker's store."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

from rota import Rota
from support import warm
from support.workers import eventually

TASKS = """
from rota import Rota

app = Rota("sqlite:///placeholder.db")
calls = []

@app.task(name="child")
def child() -> None: ...

@app.task(name="parent", isolated=True, max_attempts=1)
def parent() -> None:
    child.using(delay=3600, priority=len(calls)).enqueue()

def create():
    calls.append(1)
    app.url = "sqlite:///jobs.db"
    return app
"""

PROGRAM = """
import os
from rota.worker import Worker
from tasks import app, parent

if __name__ == "__main__":
    app.url = "sqlite:///jobs.db"
    job = parent.enqueue()
    os.chdir("code")
    {run}
"""


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    (tmp_path / "code").mkdir()
    (tmp_path / "code" / "tasks.py").write_text(TASKS)
    return tmp_path


@pytest.mark.slow
@pytest.mark.parametrize("options", [[], ["--processes", "1"]])
def test_the_factory_runs_once_before_the_first_task(folder: Path, options: list[str]) -> None:
    command = [sys.executable, "-m", "rota", "worker", "--app", "tasks:create", "--app-dir", "code", "--concurrency", "1"]
    with Rota(f"sqlite:///{folder}/jobs.db") as app, warm.Popen([*command, *options], cwd=folder) as worker:
        try:
            app.send("parent")
            app.send("parent")
            eventually(lambda: len(app.jobs(task="child")) == 2)
        finally:
            worker.terminate()
        assert [job.priority for job in app.jobs(task="child")] == [1, 1]  # the number of factory calls
    assert not list(folder.rglob("placeholder.db"))


@pytest.mark.parametrize("run", ["app.drain()", "worker = Worker(app); worker.start(); job.wait(60); worker.stop()"])
@pytest.mark.slow
def test_a_url_set_at_run_time_reaches_the_process(folder: Path, run: str) -> None:
    (folder / "code" / "program.py").write_text(PROGRAM.format(run=run))
    warm.run([sys.executable, folder / "code" / "program.py"], cwd=folder, check=True, timeout=90)
    with Rota(f"sqlite:///{folder}/jobs.db") as app:
        assert len(app.jobs(task="child")) == 1
    assert list(folder.rglob("*.db")) == [folder / "jobs.db"]


@pytest.mark.slow
def test_an_isolated_job_reports_that_the_working_directory_was_deleted(folder: Path) -> None:
    run = "os.mkdir('gone'); os.chdir('gone'); os.rmdir('../gone'); app.drain(); print(app.get(job.id).reason)"
    (folder / "code" / "program.py").write_text(PROGRAM.format(run=run))
    done = warm.run([sys.executable, folder / "code" / "program.py"], cwd=folder, capture_output=True, text=True, timeout=90)
    assert "working directory was deleted" in done.stdout, done.stderr
