"""Postgres stops, restarts or cuts connections: workers wait, reconnect, and neither lose nor repeat a job."""

from __future__ import annotations

import signal
from pathlib import Path
from typing import Literal

import pytest
from fleet import Fleet, all_final, ended

from rota import Rota
from rota.model import State
from support.execution_log import account, starts
from support.patience import PATIENCE
from support.postgres_servers import PostgresServer
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


@pytest.fixture
def url(disposable_postgres: PostgresServer) -> str:
    return disposable_postgres.url()


@pytest.mark.parametrize("mode", ["fast", "immediate"])
def test_restarts_under_load_lose_nothing(
    app: Rota, fleet: Fleet, disposable_postgres: PostgresServer, execution_log: Path, mode: Literal["fast", "immediate"]
) -> None:
    """A claim is not waited for to be on disk, so after a crash of the server a few jobs may be claimed, and run, once more."""
    ids = [job.id for job in app.named("nap").enqueue_many([(0.01,)] * 600)]
    go = execution_log.with_name("go")
    long = app.named("until").using(priority=1).enqueue(str(go))
    for _ in range(2):
        fleet.worker(lease=30, concurrency=5)
    for _ in range(2):
        begun = starts(execution_log)
        eventually(lambda begun=begun: starts(execution_log) > begun + 100 or starts(execution_log) >= 601)
        disposable_postgres.restart(mode)
    go.touch()
    eventually(lambda: all_final(app, [*ids, long.id]), within=PATIENCE)
    done = account(app, [*ids, long.id], execution_log, server_crashed=mode == "immediate")
    assert done.states == {State.SUCCEEDED: 601}
    assert starts(execution_log) == 601 if mode == "fast" else starts(execution_log) < 700


def test_restarts_under_limits_lose_nothing_and_run_nothing_twice(
    app: Rota, fleet: Fleet, disposable_postgres: PostgresServer, execution_log: Path
) -> None:
    """Each worker has two turns under way, outcomes and rounds of limits, whenever the server goes."""
    tasks = (*["free"] * 6, "pair", "shared one", "shared two")
    ids = [job.id for task in tasks for job in app.named(task).enqueue_many([()] * (300 if task == "free" else 80))]
    workers = [fleet.program("fault_limited", '{"lease": 30, "poll": 0.5, "concurrency": 8}') for _ in range(2)]
    for _ in range(4):
        begun = starts(execution_log)
        eventually(
            lambda begun=begun: starts(execution_log) > begun + 150 or starts(execution_log) >= len(ids), within=PATIENCE
        )
        disposable_postgres.restart()
    eventually(lambda: all_final(app, ids), within=PATIENCE)
    done = account(app, ids, execution_log)
    assert (done.states, done.repeated) == ({State.SUCCEEDED: len(ids)}, {})
    assert ended(workers)
    assert "Traceback" not in fleet.logs()


def test_terminating_backends_under_load_loses_and_repeats_no_job(
    app: Rota, fleet: Fleet, disposable_postgres: PostgresServer, execution_log: Path
) -> None:
    ids = [job.id for job in app.named("nap").enqueue_many([(0.01,)] * 1_000)]
    fleet.worker(lease=30, concurrency=5)
    cut: list[str] = []
    with disposable_postgres.connect() as admin:
        while len(cut) < 8 or len(set(cut)) < 4:
            begun = starts(execution_log)
            eventually(lambda begun=begun: starts(execution_log) >= min(begun + 50, len(ids)))
            backends = eventually(
                lambda: {
                    pid: activity for pid, activity in disposable_postgres.backends().items() if pid != admin.info.backend_pid
                }
            )
            pid = max(backends, key=lambda pid: (backends[pid] not in cut, pid))  # one that does what none did that was cut
            cut.append(backends[pid])
            admin.execute("select pg_terminate_backend(%s)", [pid])
    eventually(lambda: all_final(app, ids), within=PATIENCE)
    done = account(app, ids, execution_log)
    assert (done.states, done.repeated) == ({State.SUCCEEDED: 1_000}, {})


def test_a_sleeping_worker_is_notified_again_whichever_of_its_connections_was_cut(
    app: Rota, fleet: Fleet, disposable_postgres: PostgresServer
) -> None:
    fleet.worker(poll=600)
    app.named("quick").enqueue().wait(PATIENCE)
    for pid in disposable_postgres.backends():  # its line is among them
        with disposable_postgres.connect() as admin:
            admin.execute("select pg_terminate_backend(%s)", [pid])
        eventually(lambda pid=pid: pid not in disposable_postgres.backends())
        assert app.named("quick").enqueue().wait(PATIENCE).status is State.SUCCEEDED


@pytest.mark.full
def test_a_worker_obeys_commands_after_postgres_restarts(
    app: Rota, fleet: Fleet, disposable_postgres: PostgresServer, execution_log: Path, tmp_path: Path
) -> None:
    jobs = [app.named(task).enqueue(str(tmp_path / "never")) for task in ("auntil", "until_isolated", "until")]
    worker = fleet.worker(poll=600, lease=30, shutdown_timeout=0.1)
    eventually(lambda: starts(execution_log) == 3)
    disposable_postgres.restart()
    assert app.named("quick").enqueue().wait(PATIENCE).status is State.SUCCEEDED
    fleet.command("jobs", "cancel", jobs[0].id, jobs[1].id)
    for job in jobs[:2]:
        assert job.wait(PATIENCE).status is State.CANCELLED
    fleet.command("queues", "pause", "mail")
    paused = app.named("quick").using(queue="mail").enqueue()
    assert app.named("quick").enqueue().wait(PATIENCE).status is State.SUCCEEDED
    assert paused.refresh().status is State.QUEUED
    fleet.command("queues", "resume", "mail")
    assert paused.wait(PATIENCE).status is State.SUCCEEDED
    worker.send(signal.SIGTERM)
    assert worker.wait() == 0
    assert jobs[2].refresh().status is State.QUEUED
