"""Workers before the last release stop when their store is upgraded, and their jobs go on."""

from __future__ import annotations

import os
import sqlite3
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from subprocess import PIPE
from typing import Any

import pytest

from released import FIRST
from released.sources import unpack
from rota import Rota, State, current_job
from rota._utils.clock import SECOND, machine_now
from rota.stores import open_store
from rota.stores.base.gates import ENVELOPES, LAST_RELEASE, SIGNALS, Gate
from rota.testing.contract.helpers import having, join
from support.newer_schema import GO_ON, migrated
from support.stores import fresh_url

pytestmark = pytest.mark.slow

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
app.task(lambda: print("begun", flush=True), name="first")
app.send("endless" if sys.argv[2] == "busy" else "first")
for _ in range(2):  # an embedded worker restarts in the same way
    worker = Worker(app, lease=float(sys.argv[3]), poll=0.05, shutdown_timeout=0)
    worker.start()
    worker.wait()
"""
Start = Callable[..., subprocess.Popen[str]]


@pytest.fixture(scope="module")
def release(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return unpack(FIRST, tmp_path_factory.mktemp("release"))


@pytest.fixture
def store_url(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    """The older worker creates the store."""
    with fresh_url(request.param, request, tmp_path) as url:
        yield url


@pytest.fixture
def app(store_url: str) -> Iterator[Rota]:
    with Rota(store_url) as app:
        yield app


@pytest.fixture
def old_worker(store_url: str, release: Path) -> Iterator[Start]:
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
    """Wait until its own job has begun."""
    assert worker.stdout is not None
    assert worker.stdout.readline() == "begun\n"


def upgrade(app: Rota) -> None:
    app.migrate()
    app.store.leave(join(app.store, machine_now()))


@SERVED
@pytest.mark.parametrize("kind", ["plain", "limits"])
def test_an_idle_worker_claims_nothing_before_its_heartbeat_notices(app: Rota, old_worker: Start, kind: str) -> None:
    wait_until_busy(old_worker(kind))
    upgrade(app)
    jobs = [app.send("quick"), app.send("limited")]
    with pytest.raises(TimeoutError):
        jobs[0].wait(1)  # twenty of its polls
    assert [job.refresh().row.claim for job in jobs] == [0, 0]


@SERVED
@pytest.mark.full(unless="sqlite|redis")
def test_a_busy_worker_releases_its_job_and_cannot_start_again(app: Rota, old_worker: Start) -> None:
    wait_until_busy(worker := old_worker("busy"))
    upgrade(app)
    stopped, refused = worker.communicate(timeout=60)[1].splitlines()[-2:]
    assert "install a newer Rota here" in stopped
    assert refused.startswith("the worker ends")
    [job] = app.jobs()
    assert (job.status, job.attempt, job.row.claim) == (State.QUEUED, 0, 1)
    assert "install a newer Rota here" in old_worker().communicate(timeout=60)[1]


@SERVED
def test_the_jobs_of_a_dead_older_worker_are_rescued_when_its_lease_expires(app: Rota, old_worker: Start) -> None:
    wait_until_busy(worker := old_worker("busy"))
    worker.kill()
    worker.wait()
    upgrade(app)
    [job] = app.jobs()
    assert app.store.lost(10).lost == []
    assert [lost.id for lost in app.store.lost(10, machine_now() + 700 * SECOND).lost] == [job.id]
    assert app.store.workers() == []


def test_a_later_migration_keeps_the_required_version(shared_url: str) -> None:
    def needs(store: Any) -> int:
        return int(store._database.read("needs", {})[0][0])

    with closing(open_store(shared_url)) as store:
        assert needs(store) == LAST_RELEASE.schema
        having(store, "require").require(Gate(schema=LAST_RELEASE.schema + 1, layout=0))
        migrated(shared_url, GO_ON)
        assert needs(store) == LAST_RELEASE.schema + 1


def test_a_message_to_a_key_raises_the_required_version_of_tables_that_need_no_migration(tmp_path: Path) -> None:
    with Rota(f"sqlite:///{tmp_path / 'jobs.db'}") as app:
        app.migrate()
        with closing(sqlite3.connect(tmp_path / "jobs.db", isolation_level=None)) as connection:
            connection.execute("update rota_migrations set needs = 34")  # as 0.4.0 leaves them
            app.task(name="cart")(lambda: None).using(key="ada").post("item", 1)
            assert connection.execute("select max(needs) from rota_migrations").fetchone() == (ENVELOPES.schema,)


@pytest.mark.parametrize("store_url", ["redis"], indirect=True)
@pytest.mark.parametrize("feature", ["signal", "receive", "emit", "halt"])
def test_signals_and_their_kin_raise_the_required_version(app: Rota, feature: str) -> None:
    actions = {"receive": lambda: current_job().receive("a"), "emit": lambda: current_job().emit("a", 1)}
    job = app.task(name="task")(actions.get(feature, lambda: None)).using(sequence="s", halt=feature == "halt").enqueue()
    if feature == "signal":
        job.signal("a")
    app.drain()
    store: Any = app.store
    assert int(store._client.send(b"HGET", store._client.key("version"), b"needs")) == SIGNALS.layout
