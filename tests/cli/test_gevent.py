"""A worker whose app uses gevent's monkey patching."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from rota import Rota, State

pytestmark = pytest.mark.slow

TASKS = """
import asyncio, time
from gevent import monkey
from rota import Rota

def make():
    monkey.patch_all({options})
    app = Rota("sqlite:///jobs.db")
    app.task(name="sync")(lambda: time.sleep(0.01))
    @app.task(name="async")
    async def pause(): await asyncio.sleep(0.01)
    return app
"""


@pytest.mark.parametrize("spec", ["tasks:app", "tasks:make"], ids=["on import", "in a factory"])
def test_patching_threads_too_late_ends_the_worker_with_the_fix(tmp_path: Path, spec: str) -> None:
    (tmp_path / "tasks.py").write_text(TASKS.format(options="") + ("app = make()" if spec == "tasks:app" else ""))
    command = [sys.executable, "-m", "rota", "worker", "--app", spec]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 1
    assert done.stderr.startswith("rota: the app called gevent's monkey.patch_all()")
    assert done.stderr.endswith("monkey.patch_all(thread=False, queue=False)\n")


@pytest.mark.parametrize(
    ("launcher", "options"),
    [([], "thread=False, queue=False"), (["gevent.monkey", "--module"], "")],
    ids=["threads left alone", "patched first"],
)
def test_patching_first_or_without_threads_works(tmp_path: Path, launcher: list[str], options: str) -> None:
    (tmp_path / "tasks.py").write_text(TASKS.format(options=options) + "app = make()")
    command = [sys.executable, "-m", *launcher, "rota", "worker", "--app", "tasks:app"]
    with (
        Rota(f"sqlite:///{tmp_path}/jobs.db") as app,
        (tmp_path / "log").open("w") as log,
        subprocess.Popen(command, cwd=tmp_path, stderr=log) as worker,
    ):
        try:
            assert [app.send(name).wait(30).status for name in ("sync", "async") * 2] == [State.SUCCEEDED] * 4
            worker.terminate()
            assert worker.wait(30) == 0
        finally:
            worker.kill()
    assert "Traceback" not in (tmp_path / "log").read_text()
