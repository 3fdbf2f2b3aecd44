"""The latest release ignores the burst of an override, and an override that it sets has no burst."""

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

@app.task(name="call", rate=Limit("1/d", key=lambda tenant: tenant, name="api", burst=2))
def call(tenant: str) -> None: ...
"""

RESIZE = """
from calls import app
assert [(each.set, each.key_size) for each in app.limits()] == [("2/d", "100/s")] * 2
app.set_limit("api", "3/d")
app.set_limit("api", "4/d", key="a")
"""


@pytest.mark.parametrize("store_url", ["sqlite", "postgres", "redis"], indirect=True)
def test_the_last_release_obeys_an_override_and_replaces_it_without_its_burst(store_url, tmp_path):
    (tmp_path / "calls.py").write_text(PROGRAM.format(url=store_url))
    (tmp_path / "release").mkdir()
    environment = os.environ | {"PYTHONPATH": str(unpack(LAST, tmp_path / "release"))}
    old = {"cwd": tmp_path, "env": environment, "check": True, "timeout": PATIENCE}
    program = runpy.run_path(str(tmp_path / "calls.py"))
    with program["app"] as app:
        app.set_limit("api", "2/d", burst=7)
        app.set_limits("api", {"a": "100/s", "b": "100/s"}, burst=9)
        jobs = program["call"].enqueue_many([("a",)] * 3)
        subprocess.run([sys.executable, "-m", "rota", "worker", "--app", "calls:app", "--burst"], **old)
        assert [job.refresh().status for job in jobs] == ["succeeded"] * 3
        subprocess.run([sys.executable, "-c", RESIZE], **old)
        listed = [(each.key, each.set_burst, each.key_burst, each.burst) for each in app.limits()]
        assert listed == [('"a"', None, None, 2), ('"b"', None, 9, 9)]
