"""A worker of the latest release runs beside today's, on a store that today's code created."""

import os
import runpy
import subprocess
import sys
from zipfile import ZipFile

import pytest

from released import HERE, RELEASES
from rota import NotSupported, __version__
from support.patience import PATIENCE
from support.workers import eventually, working

PROGRAM = """
from rota import Limit, Rota, __version__, current_job

app = Rota({url!r}, strict_steps="arguments")

def release(label: str) -> str:
    return __version__

child = app.task(release, name="child", keep_result=True, concurrency=Limit(1, name="children"))

@app.task(name="flow", keep_result=True, version=2, keep_succeeded="90d")
def flow(other: str) -> list[str]:
    job = current_job()
    began = job.step("begin", release, "begin")
    [gathered] = job.gather("children", child.using(queue=other), [("child",)])
    return [began, gathered, job.receive_next("inbox", str), job.step("end", release, "end")]
"""


@pytest.mark.parametrize("store_url", ["sqlite", "postgres", "redis"], indirect=True)
@pytest.mark.slow
def test_each_worker_runs_the_children_of_the_other_and_finishes_its_jobs(store_url, tmp_path):
    [wheel] = (HERE / "wheels" / RELEASES[-1]).glob("*.whl")
    with ZipFile(wheel) as files:
        files.extractall(tmp_path / "release")
    (tmp_path / "flows.py").write_text(PROGRAM.format(url=store_url))
    program = runpy.run_path(str(tmp_path / "flows.py"))
    old, new = wheel.name.split("-")[1], __version__
    command = [sys.executable, "-m", "rota", "worker", "--app", "flows:app", "--queues", "old"]
    environment = os.environ | {"PYTHONPATH": str(tmp_path / "release")}
    with program["app"] as app:
        jobs = [program["flow"].using(queue=own).enqueue(other) for own, other in (("old", "new"), ("new", "old"))]
        with subprocess.Popen(command, cwd=tmp_path, env=environment) as worker, working(app, queues=["new"]):
            try:
                eventually(lambda: len(app.store.signal_waits(10)) == 2, within=PATIENCE)
                for job, queue in zip(jobs, ("new", "old"), strict=True):
                    job.edit(queue=queue)
                    job.post("inbox", "hello")
                results = [job.wait(PATIENCE).result() for job in jobs]
            finally:
                worker.kill()
    assert results == [[old, new, "hello", new], [new, old, "hello", old]]


@pytest.mark.parametrize("store_url", ["sqlite", "postgres", "redis"], indirect=True)
@pytest.mark.slow
def test_a_worker_that_takes_no_requests_goes_on_and_is_named(store_url, tmp_path, caplog):
    [wheel] = (HERE / "wheels" / RELEASES[-1]).glob("*.whl")
    with ZipFile(wheel) as files:
        files.extractall(tmp_path / "release")
    (tmp_path / "flows.py").write_text(PROGRAM.format(url=store_url))
    program = runpy.run_path(str(tmp_path / "flows.py"))
    command = [sys.executable, "-m", "rota", "worker", "--app", "flows:app", "--name", "old"]
    environment = os.environ | {"PYTHONPATH": str(tmp_path / "release")}
    with program["app"] as app, working(app, name="new", lease=3):
        eventually(app.workers)
        with subprocess.Popen(command, cwd=tmp_path, env=environment) as worker:
            try:
                eventually(lambda: len(app.workers()) == 2)
                with pytest.raises(NotSupported, match=r"^worker old cannot be asked"):
                    app.quiet_workers("*")
                app.quiet_workers("new", wait=True, timeout=PATIENCE)
                app.pause("*")
                assert "worker old will go on claiming jobs" in caplog.text
                assert program["child"].enqueue("x").wait(PATIENCE).result() == wheel.name.split("-")[1]
            finally:
                worker.kill()
