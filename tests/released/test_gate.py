"""Workers of the first release keep running on today's store, until it uses a feature that they would ignore."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import closing
from datetime import UTC, datetime, timedelta
from pathlib import Path
from subprocess import PIPE
from typing import Any
from zipfile import ZipFile

import pytest

from released import HERE
from rota import Rota, State, current_job
from rota._utils.clock import SECOND, machine_now
from rota.stores import open_store
from rota.stores.base.gates import EXPIRY, FAIR_SHARE, SIGNALS
from rota.testing.contract.helpers import having, join, running
from support.newer_schema import GO_ON, migrated
from support.workers import eventually, working

SERVED = pytest.mark.parametrize("store_url", ["sqlite", "postgres", "redis"], indirect=True)
PROGRAM = """
import sys, time
from rota import Rota
from rota.worker import Worker

app = Rota(sys.argv[1])
app.task(lambda: None, name="quick")
app.task(lambda: (print("begun", flush=True), time.sleep(600)), name="endless")
if sys.argv[2] == "limits":
    app.task(lambda: None, name="limited", concurrency=2)
for _ in range(2):  # an embedded worker restarts in the same way
    worker = Worker(app, lease=float(sys.argv[3]), poll=0.05, shutdown_timeout=0)
    worker.start()
    worker.wait()
"""
Start = Callable[..., subprocess.Popen[str]]


@pytest.fixture(scope="module")
def release(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("release")
    with ZipFile(HERE / "wheels" / "b9f8489" / "rota-0.1.0-py3-none-any.whl") as wheel:
        wheel.extractall(folder)
    return folder


@pytest.fixture
def app(store_url: str) -> Iterator[Rota]:
    with Rota(store_url) as app:
        app.migrate()
        yield app


@pytest.fixture
def old_worker(app: Rota, store_url: str, release: Path) -> Iterator[Start]:
    processes: list[subprocess.Popen[str]] = []

    def start(kind: str = "plain", lease: float = 600) -> subprocess.Popen[str]:
        command = [sys.executable, "-c", PROGRAM, store_url, kind, str(lease)]
        environment = os.environ | {"PYTHONPATH": str(release)}
        processes.append(subprocess.Popen(command, env=environment, cwd=release, stdout=PIPE, stderr=PIPE, text=True))
        return processes[-1]

    yield start
    for process in processes:
        with process:
            process.kill()


def wait_until_busy(worker: subprocess.Popen[str]) -> None:
    """Wait until the function of `endless` has begun."""
    assert worker.stdout is not None
    assert worker.stdout.readline() == "begun\n"


def shut_out(app: Rota) -> None:
    app.named("quick").using(expires=3600, queue="elsewhere", delay=3600).enqueue()


@SERVED
@pytest.mark.slow
@pytest.mark.parametrize("kind", ["plain", "limits"])
def test_an_idle_worker_claims_nothing_before_its_heartbeat_notices(app: Rota, old_worker: Start, kind: str) -> None:
    old_worker(kind)
    debounced = app.named("quick").using(key="k", delay=0.1, replace=True).enqueue_many([(), ()])  # which it honours
    assert debounced[0].wait(60).status is State.SUCCEEDED
    shut_out(app)
    jobs = [app.send("quick"), app.send("limited")]
    with pytest.raises(TimeoutError):
        jobs[0].wait(1)  # twenty of its polls
    assert [job.refresh().row.claim for job in jobs] == [0, 0]


@SERVED
@pytest.mark.slow
@pytest.mark.cases("sqlite|redis")
def test_a_busy_worker_releases_its_job_and_cannot_start_again(app: Rota, old_worker: Start) -> None:
    worker = old_worker()
    job = app.send("endless")
    wait_until_busy(worker)
    shut_out(app)
    stopped, refused = worker.communicate(timeout=60)[1].splitlines()[-2:]
    assert "install a newer Rota here" in stopped
    assert refused.startswith("the worker ends")
    assert (job.refresh().status, job.attempt, job.row.claim) == (State.QUEUED, 0, 1)
    assert "install a newer Rota here" in old_worker().communicate(timeout=60)[1]


@SERVED
@pytest.mark.slow
def test_the_jobs_of_a_dead_older_worker_are_rescued_when_its_lease_expires(app: Rota, old_worker: Start) -> None:
    worker = old_worker()
    job = app.send("endless")
    wait_until_busy(worker)
    worker.kill()
    worker.wait()
    shut_out(app)
    assert app.store.lost(10).lost == []
    assert [lost.id for lost in app.store.lost(10, machine_now() + 700 * SECOND).lost] == [job.id]
    assert app.store.workers() == []


def test_a_later_migration_keeps_the_required_version(shared_url: str) -> None:
    def needs() -> int:
        with closing(open_store(shared_url)) as store:
            return int(store._database.read("needs", {})[0][0])  # type: ignore[attr-defined]

    assert needs() <= 11
    with Rota(shared_url) as app:
        shut_out(app)
    migrated(shared_url, GO_ON)
    assert needs() == EXPIRY.schema


@SERVED
@pytest.mark.slow
@pytest.mark.parametrize("feature", ["after", "sequence", "step"])
def test_workflows_shut_out_an_older_worker(app: Rota, old_worker: Start, feature: str) -> None:
    app.store.pause("new")  # the older worker serves all queues
    worker = old_worker()
    parent = app.send("endless")
    wait_until_busy(worker)
    if feature == "step":
        own = join(app.store, machine_now())
        job = running(app.store, own, machine_now(), queue="new")
        assert having(app.store, "save_step").save_step(own, job.id, job.claim, "one", "1")
    else:
        app.named("quick").using(**{feature: parent if feature == "after" else "s"}).enqueue()
    assert "install a newer Rota here" in worker.communicate(timeout=60)[1]
    assert parent.refresh().status is State.QUEUED


@SERVED
@pytest.mark.slow
def test_an_older_worker_never_runs_a_job_of_a_workflow(app: Rota, old_worker: Start) -> None:
    old_worker()
    assert app.send("quick").wait(60).status is State.SUCCEEDED  # the worker is idle, and has not had another heartbeat
    with app.together():
        parent = app.send("quick")
        follower = app.named("quick").using(after=parent).enqueue()
    assert "install a newer Rota here" in old_worker().communicate(timeout=60)[1]
    assert [job.refresh().row.claim for job in (parent, follower)] == [0, 0]
    app.task(lambda: None, name="quick")
    assert [job.id for job in app.drain()] == [parent.id, follower.id]


@SERVED
@pytest.mark.slow
@pytest.mark.parametrize("use", ["worker", "drain"])
def test_at_most_once_shuts_out_an_older_worker(app: Rota, old_worker: Start, use: str) -> None:
    app.store.pause("new", span=3600 * SECOND)  # the older worker serves all queues
    old = old_worker()
    app.send("endless")
    wait_until_busy(old)
    charge = app.task(name="charge", queue="new", at_most_once=True)(lambda: None)
    if use == "worker":
        with working(app, queues=["new"]):
            eventually(lambda: any(worker.records_starts for worker in app.store.workers()))
    else:
        job = charge.enqueue()
        app.drain(["new"], now=datetime.now(UTC) + timedelta(hours=2))
        assert job.refresh().status is State.SUCCEEDED
    assert "install a newer Rota here" in old.communicate(timeout=60)[1]


@SERVED
@pytest.mark.parametrize("feature", ["signal", "receive", "emit", "halt"])
def test_signals_and_their_kin_raise_the_required_version(app: Rota, store_url: str, feature: str) -> None:
    actions = {"receive": lambda: current_job().receive("a"), "emit": lambda: current_job().emit("a", 1)}
    job = app.task(name="task")(actions.get(feature, lambda: None)).using(sequence="s", halt=feature == "halt").enqueue()
    if feature == "signal":
        job.signal("a")
    app.drain()
    store: Any = app.store
    if store_url.startswith(("sqlite", "postgres")):
        assert store._database.read("needs", {})[0][0] == SIGNALS.schema
    else:
        assert int(store._client.send(b"HGET", store._client.key("version"), b"needs")) == SIGNALS.layout


@SERVED
@pytest.mark.slow
def test_a_signal_shuts_out_an_older_worker(app: Rota, old_worker: Start) -> None:
    worker = old_worker()
    job = app.send("endless")
    wait_until_busy(worker)
    assert job.signal("approval")
    assert "install a newer Rota here" in worker.communicate(timeout=60)[1]
    assert job.refresh().status is State.QUEUED


@SERVED
def test_a_fairness_key_raises_the_required_version(app: Rota, store_url: str) -> None:
    app.named("task").using(fair="acme").enqueue()
    store: Any = app.store
    if store_url.startswith(("sqlite", "postgres")):
        assert store._database.read("needs", {})[0][0] == FAIR_SHARE.schema
    else:
        assert int(store._client.send(b"HGET", store._client.key("version"), b"needs")) == FAIR_SHARE.layout
