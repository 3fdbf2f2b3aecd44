"""A worker that is killed between two steps repeats neither a saved step nor a gather."""

from __future__ import annotations

import os
import signal
import sys
from pathlib import Path

import pytest

from rota import Rota
from support import warm

pytestmark = pytest.mark.slow

PROGRAM = """
import os, signal
from rota import Rota, current_job

app = Rota(os.environ["STORE"])

def effect(name: str) -> str:
    with open("effects", "a") as file:
        print(name, file=file)
    return name

part = app.task(effect, name="part", keep_result=True)

@app.task(name="checkout", keep_result=True)
def checkout() -> list[str]:
    job = current_job()
    done = [job.step("charge", effect, "charge"), *job.gather("parts", part, [("label",)])]
    if job.attempt == 1:
        os.kill(os.getpid(), signal.SIGKILL)
    return [*done, job.step("ship", effect, "ship")]
"""


@pytest.mark.parametrize("store_url", ["sqlite", "postgres", "redis"], indirect=True)
def test_the_next_worker_resumes_after_the_last_saved_step(store_url: str, tmp_path: Path) -> None:
    (tmp_path / "shop.py").write_text(PROGRAM)

    def run_worker() -> int:
        command = [sys.executable, "-m", "rota", "worker", "--app", "shop:app", "--burst"]
        return warm.run(command, cwd=tmp_path, env=os.environ | {"STORE": store_url}, timeout=60).returncode

    with Rota(store_url) as app:
        job = app.send("checkout")
        assert run_worker() == -signal.SIGKILL
        for dead in app.store.workers():
            app.store.expire(dead.id)
        app.store.rescue(10)
        assert run_worker() == 0
        assert job.refresh().result() == ["charge", "label", "ship"]
    assert (tmp_path / "effects").read_text().split() == ["charge", "label", "ship"]
