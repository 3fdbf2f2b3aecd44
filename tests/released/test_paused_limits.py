"""A worker of the latest release obeys the pause of a key, although it knows only cooldowns."""

import os
import runpy
import subprocess
import sys

import pytest

from released import LAST
from released.sources import unpack
from support.patience import PATIENCE
from support.workers import eventually

pytestmark = pytest.mark.slow

PROGRAM = """
import time
from pathlib import Path

from rota import Limit, Retry, Rota, __version__

app = Rota({url!r})

@app.task(name="call", keep_result=True, concurrency=Limit(1, key=lambda tenant, wait=False: tenant, name="api"))
def call(tenant: str, wait: bool = False) -> str:
    if wait and not Path("started").exists():
        Path("started").touch()
        while not Path("paused").exists():
            time.sleep(0.01)
        raise Retry(after=0.01, limit=True)
    return __version__
"""

PRUNE = "import calls; store = calls.app.store; store.prune({}, 100, store.health().now + 10**14)"


@pytest.mark.parametrize("store_url", ["sqlite", "postgres", "redis"], indirect=True)
def test_the_last_release_runs_no_job_of_a_paused_key_and_neither_shortens_nor_prunes_the_pause(store_url, tmp_path):
    (tmp_path / "calls.py").write_text(PROGRAM.format(url=store_url))
    (tmp_path / "release").mkdir()
    old = {"cwd": tmp_path, "env": os.environ | {"PYTHONPATH": str(unpack(LAST, tmp_path / "release"))}}
    program = runpy.run_path(str(tmp_path / "calls.py"))
    call = program["call"]
    with program["app"] as app:
        app.pause_limit("api", key="idle", by="Ada")
        throttled = call.enqueue("busy", wait=True)
        with subprocess.Popen([sys.executable, "-m", "rota", "worker", "--app", "calls:app"], **old) as worker:
            try:
                eventually((tmp_path / "started").exists, within=PATIENCE)
                app.pause_limit("api", key="busy", by="Ada")
                (tmp_path / "paused").touch()
                eventually(lambda: throttled.refresh().status == "held", within=PATIENCE)  # its cooldown has ended
                subprocess.run([sys.executable, "-c", PRUNE], check=True, **old)
                first, other = call.enqueue("idle"), call.enqueue("other")
                assert other.wait(PATIENCE).result() == LAST
                eventually(lambda: first.refresh().status == "held", within=PATIENCE)
                pauses = {each.key: (each.pause.by, each.pause.until, each.held) for each in app.limits() if each.pause}
                assert pauses == {'"busy"': ("Ada", None, 1), '"idle"': ("Ada", None, 1)}
                assert [app.resume_limit("api", key=key) for key in ("busy", "idle")] == [True, True]
                assert [job.wait(PATIENCE).result() for job in (throttled, first)] == [LAST, LAST]
            finally:
                worker.kill()
