"""A worker of the latest release obeys the overrides and pauses that today's code stores."""

import os
import runpy
import subprocess
import sys

import pytest

from released import LAST
from released.sources import unpack
from support.patience import PATIENCE

pytestmark = pytest.mark.slow

PROGRAM = """
from rota import Limit, Rota

app = Rota({url!r})

@app.task(name="call", rate=Limit("1/d", key=lambda tenant: tenant, name="api"))
def call(tenant: str) -> None: ...
"""


@pytest.mark.parametrize("store_url", ["sqlite", "postgres", "redis"], indirect=True)
def test_the_last_release_obeys_the_burst_of_an_override_and_the_pause_of_a_key(store_url, tmp_path):
    (tmp_path / "calls.py").write_text(PROGRAM.format(url=store_url))
    (tmp_path / "release").mkdir()
    environment = os.environ | {"PYTHONPATH": str(unpack(LAST, tmp_path / "release"))}
    program = runpy.run_path(str(tmp_path / "calls.py"))
    with program["app"] as app:
        app.set_limit("api", "2/d", burst=2)
        app.set_limits("api", {"large": "3/d"}, burst=3)
        app.pause_limit("api", key="paused")
        jobs = {key: program["call"].enqueue_many([(key,)] * 4) for key in ("small", "large", "paused")}
        command = [sys.executable, "-c", "import calls; calls.app.drain()"]
        subprocess.run(command, cwd=tmp_path, env=environment, check=True, timeout=PATIENCE)
        succeeded = {key: sum(job.refresh().status == "succeeded" for job in each) for key, each in jobs.items()}
    assert succeeded == {"small": 2, "large": 3, "paused": 0}
