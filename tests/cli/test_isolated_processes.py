"""`rota worker` starts isolated processes ahead of their jobs, and replaces those that reach a limit."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

from rota import ConfigError, Rota
from rota.worker import Worker
from support import warm

TASKS = """
import multiprocessing, os, pathlib, time
from rota import Rota
app = Rota("sqlite:///jobs.db")
leaked = []
pathlib.Path(f"{multiprocessing.current_process().name}-{os.getpid()}").touch()
if multiprocessing.parent_process():
    if hasattr(os, "half_imported"):  # as Django's registry is after an error
        raise RuntimeError("populate() isn't reentrant")
    if pathlib.Path("fail once").exists():
        pathlib.Path("fail once").unlink()
        os.half_imported = True
        raise ConnectionError("no settings")

@app.task(isolated=True, keep_result=True)
def leak(size: int) -> int:
    leaked.append(b"x" * size)
    return len(leaked)

@app.task(keep_result=True)
def loaded() -> int:
    return len(list(pathlib.Path().glob("rota-isolated-*")))

@app.task(isolated=True, max_attempts=1)
def crash() -> None:
    os._exit(1)

@app.task(keep_result=True, timeout=60)
def wait_for(count: int) -> int:
    while loaded() < count:
        time.sleep(0.01)
    return loaded()
"""
pytestmark = pytest.mark.slow


def results(folder: Path, calls: list[tuple[object, ...]], *options: str) -> list[object]:
    (folder / "tasks.py").write_text(TASKS)
    with Rota(f"sqlite:///{folder}/jobs.db") as app:
        jobs = [app.named(f"tasks.{name}").using(max_attempts=1).enqueue(*args) for name, *args in calls]
        command = [sys.executable, "-m", "rota", "worker", "--app", "tasks:app", "--burst", "--concurrency", "1", *options]
        warm.run(command, cwd=folder, capture_output=True, timeout=120, check=True)
        return [job.result() if job.refresh().status == "succeeded" else None for job in jobs]


def test_a_process_that_exceeds_the_memory_limit_runs_no_further_job(tmp_path: Path) -> None:
    calls = [("leak", 1), ("leak", 200_000_000), ("leak", 1)]
    assert results(tmp_path, calls, "--max-memory", "190MB") == [1, 2, 1]


def test_a_process_runs_at_most_max_jobs(tmp_path: Path) -> None:
    assert results(tmp_path, [("leak", 1)] * 3, "--max-jobs", "1") == [1, 1, 1]


def test_a_prestarted_process_is_loaded_before_the_first_job_and_replaced_without_one(tmp_path: Path) -> None:
    calls = [("loaded",), ("leak", 1), ("loaded",), ("crash",), ("wait_for", 2)]
    assert results(tmp_path, calls, "--prestart", "1") == [1, 1, 1, None, 2]


@pytest.mark.parametrize("count", [-1, True, "2"])
def test_prestart_must_be_a_count(count: int) -> None:
    with Rota("memory://") as app, pytest.raises(ConfigError, match="must be an integer of at least 0"):
        Worker(app, prestart=count)


def test_a_process_whose_import_failed_is_replaced(tmp_path: Path) -> None:
    (tmp_path / "fail once").touch()
    assert results(tmp_path, [("leak", 1), ("leak", 1), ("leak", 1)]) == [None, 1, 2]
