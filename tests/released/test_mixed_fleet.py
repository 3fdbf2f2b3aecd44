"""A worker of the latest release runs beside today's, on a store that today's code created."""

import os
import runpy
import subprocess
import sys

import pytest

from released import LAST
from released.sources import unpack
from rota import __version__
from rota.model.context_facts import TIMEOUT
from support.patience import PATIENCE
from support.workers import eventually, working

pytestmark = pytest.mark.slow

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


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    return unpack(LAST, tmp_path_factory.mktemp("release"))


@pytest.mark.parametrize("store_url", ["sqlite", "postgres", "redis"], indirect=True)
def test_each_worker_runs_the_children_of_the_other_and_finishes_its_jobs(store_url, release, tmp_path):
    (tmp_path / "flows.py").write_text(PROGRAM.format(url=store_url))
    program = runpy.run_path(str(tmp_path / "flows.py"))
    old, new = LAST, __version__
    command = [sys.executable, "-m", "rota", "worker", "--app", "flows:app", "--queues", "old", "--name", "old", "--lease", "6"]
    environment = os.environ | {"PYTHONPATH": str(release)}
    with program["app"] as app:
        jobs = [program["flow"].using(queue=own, key=own).enqueue(other) for own, other in (("old", "new"), ("new", "old"))]
        with subprocess.Popen(command, cwd=tmp_path, env=environment) as worker, working(app, queues=["new"]):
            try:
                eventually(lambda: len(app.store.signal_waits(10)) == 2, within=PATIENCE)
                for job, queue in zip(jobs, ("new", "old"), strict=True):
                    job.edit(queue=queue)
                    program["flow"].using(key=job.row.key).post("inbox", "hello", args=("unused",))
                results = [job.wait(PATIENCE).result() for job in jobs]
                app.stop_workers("old")
                assert worker.wait(PATIENCE) == 0
            finally:
                worker.kill()
    assert results == [[old, new, "hello", new], [new, old, "hello", old]]


SCHEDULED = """
from rota import Every, Rota, __version__, current_job

app = Rota({url!r})

@app.task(name="tick", keep_result=True, priority={priority}, max_attempts={priority})
def tick() -> list[object]:
    job = current_job()
    return [__version__, job.scheduled_at is not None]

def save() -> None:
    tick.using(max_attempts=9, timeout=600).save_schedule(Every("1s", name="often"))
"""


@pytest.mark.parametrize(
    ("store_url", "saved_by"),
    [("sqlite", "old"), ("postgres", "new"), ("redis", "old"), ("redis", "new")],
    indirect=["store_url"],
)
@pytest.mark.full(unless="sqlite|redis-new")
def test_each_release_runs_the_stored_schedule_of_the_other_with_its_inherited_options(store_url, release, tmp_path, saved_by):
    old = {"cwd": tmp_path, "env": os.environ | {"PYTHONPATH": str(release)}}

    def deploy(priority):
        (tmp_path / f"ticks{priority}.py").write_text(SCHEDULED.format(url=store_url, priority=priority))
        return runpy.run_path(str(tmp_path / f"ticks{priority}.py"))

    def check_run(app, priority, version):
        job = eventually(lambda: [each for each in app.jobs(status="succeeded") if each.row.priority == priority])[-1]
        assert (job.row.max_attempts, job.result()) == (9, [version, True])
        assert TIMEOUT.read(job.row.context) == 600

    with (first := deploy(1))["app"]:
        if saved_by == "new":
            first["save"]()
        else:
            subprocess.run([sys.executable, "-c", "import ticks1; ticks1.save()"], check=True, **old)
    command = [sys.executable, "-m", "rota", "worker", "--app", "ticks2:app"]
    with deploy(2)["app"] as app, subprocess.Popen(command, **old) as worker:
        try:
            check_run(app, 2, LAST)
        finally:
            worker.terminate()
    with deploy(3)["app"] as app, working(app):
        check_run(app, 3, __version__)
        assert [each.inherited for each in app.schedules()] == [
            ("queue", "priority", "expires", "fair", "key", "key_until", "replace")
        ]


KEYED = """
import os
from contextlib import suppress
from rota import Rota, current_job

app = Rota({url!r})

def charge(api_key: str, amount: int) -> int:
    return amount

def decline(api_key: str) -> None:
    raise ValueError

@app.task(name="order")
def order() -> None:
    job = current_job()
    with suppress(ValueError):
        job.step("decline", decline, os.environ["SHOP_KEY"])
    job.step("charge", charge, os.environ["SHOP_KEY"], int(os.environ["SHOP_AMOUNT"]))
    job.receive("approval")
"""


@pytest.mark.parametrize(
    ("saved_by", "replayed_by", "change", "status"),
    [
        ("new", "new", {"SHOP_KEY": "rotated"}, "succeeded"),
        ("new", "old", {}, "succeeded"),
        ("new", "old", {"SHOP_AMOUNT": "900"}, "failed"),
        ("old", "new", {}, "succeeded"),
        ("old", "new", {"SHOP_KEY": "rotated"}, "succeeded"),
    ],
)
def test_each_release_compares_the_steps_with_a_credential_that_the_other_saved(
    release, tmp_path, saved_by, replayed_by, change, status
):
    def drain(version, change):
        environment = os.environ | {"SHOP_KEY": "first", "SHOP_AMOUNT": "100"} | change
        if version == "old":
            environment["PYTHONPATH"] = str(release)
        subprocess.run([sys.executable, "-c", "import keyed; keyed.app.drain()"], check=True, cwd=tmp_path, env=environment)

    (tmp_path / "keyed.py").write_text(KEYED.format(url=f"sqlite:///{tmp_path}/jobs.db"))
    program = runpy.run_path(str(tmp_path / "keyed.py"))
    with program["app"]:
        job = program["order"].enqueue()
        drain(saved_by, {})
        assert job.signal("approval")
        drain(replayed_by, change)
        assert job.refresh().status == status
