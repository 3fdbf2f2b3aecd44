"""SIGTERM at any moment: the worker exits with status 0, and every job is run, released, or rescued after one lease."""

from __future__ import annotations

import signal
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import psutil
import psycopg
import pytest
from fleet import SHORT_LEASE, Fleet, Program

from rota import Rota
from rota.model import State
from support.execution_log import account, starts
from support.patience import PATIENCE
from support.postgres_servers import PostgresServer
from support.workers import eventually


def finish(app: Rota, fleet: Fleet, ids: list[str]) -> Program:
    """Let another worker run what is left."""
    worker = fleet.worker()
    eventually(lambda: all(row.state.final for row in app.store.get(ids)), within=PATIENCE)
    return worker


@pytest.mark.timeout(300)
@pytest.mark.parametrize("after", [False, True], ids=["before", "after"])
@pytest.mark.all_stores
@pytest.mark.full(unless="sqlite-before|postgres-after")
@pytest.mark.slow
def test_a_signal_at_any_call_of_the_store_loses_nothing(app: Rota, fleet: Fleet, execution_log: Path, after: bool) -> None:
    jobs = app.named("nap").enqueue_many([(0.02,)] * 150)
    row = fleet.worker(sigterm=(24, after), poll=0.1, lease=SHORT_LEASE)  # so that an idle worker makes calls too
    assert row.wait() == 0, row.log
    assert row.log.count("stopped") == 24
    assert "Traceback" not in row.log
    assert app.workers() == []
    assert app.stats().states[State.RUNNING] == 0
    finish(app, fleet, [job.id for job in jobs])
    done = account(app, [job.id for job in jobs], execution_log)
    assert (done.states, done.repeated) == ({State.SUCCEEDED: 150}, {})
    assert {job.refresh().attempt for job in jobs} == {1}


@pytest.mark.timeout(300)
@pytest.mark.slow
def test_four_deploys_during_one_job_use_up_no_attempt(app: Rota, fleet: Fleet, execution_log: Path, tmp_path: Path) -> None:
    go = tmp_path / "go"
    jobs = [app.named(task).using(max_attempts=3).enqueue(str(go)) for task in ("until", "auntil")]
    for deploy in range(1, 5):
        worker = fleet.worker(shutdown_timeout=0.1)
        eventually(lambda deploy=deploy: starts(execution_log) == 2 * deploy)
        worker.send(signal.SIGTERM)
        assert worker.wait() == 0, worker.log
        for job in jobs:
            row = job.refresh().row
            assert (row.state, row.attempt, row.excused) == (State.QUEUED, 0, deploy)
    go.touch()
    finish(app, fleet, [job.id for job in jobs])
    assert [(job.refresh().status, job.attempt) for job in jobs] == [(State.SUCCEEDED, 1)] * 2


@pytest.mark.timeout(300)
@pytest.mark.all_stores
def test_jobs_that_end_within_the_shutdown_timeout_are_recorded(
    app: Rota, fleet: Fleet, execution_log: Path, tmp_path: Path
) -> None:
    go = tmp_path / "go"
    jobs = app.named("until").enqueue_many([(str(go),)] * 4)
    worker = fleet.worker(shutdown_timeout=PATIENCE)
    eventually(lambda: starts(execution_log) == 4)
    worker.send(signal.SIGTERM)
    eventually(lambda: "stopping" in worker.log)
    go.touch()
    assert worker.wait() == 0
    assert {job.refresh().status for job in jobs} == {State.SUCCEEDED}


@pytest.mark.timeout(300)
@pytest.mark.slow
def test_a_second_signal_releases_the_jobs_at_once(app: Rota, fleet: Fleet, execution_log: Path, tmp_path: Path) -> None:
    job = app.named("until").enqueue(str(tmp_path / "never"))
    worker = fleet.worker(shutdown_timeout=10 * PATIENCE)
    eventually(lambda: starts(execution_log) == 1)
    worker.send(signal.SIGTERM)
    eventually(lambda: "stopping" in worker.log)
    worker.send(signal.SIGINT)
    assert worker.wait() == 0
    assert (job.refresh().status, job.attempt) == (State.QUEUED, 0)


@pytest.mark.timeout(300)
@pytest.mark.parametrize("shared_url", ["sqlite"], indirect=True)  # the store has no part in it
@pytest.mark.slow
def test_a_thread_left_by_a_task_function_does_not_keep_the_process_alive(
    app: Rota, fleet: Fleet, execution_log: Path, tmp_path: Path
) -> None:
    job = app.named("until_in_a_thread").enqueue(str(tmp_path / "never"))
    worker = fleet.worker(shutdown_timeout=0.1)
    eventually(lambda: starts(execution_log) == 1)
    worker.send(signal.SIGTERM)
    assert worker.wait() == 0, worker.log
    assert (job.refresh().status, job.attempt) == (State.QUEUED, 0)


@pytest.mark.timeout(300)
@pytest.mark.slow
def test_a_signal_to_the_whole_group_does_not_kill_isolated_task_functions(
    app: Rota, fleet: Fleet, execution_log: Path, tmp_path: Path
) -> None:
    """As a service manager sends it: what can end in the time given ends well."""
    go = tmp_path / "go"
    job = app.named("until_isolated").enqueue(str(go))
    worker = fleet.worker()
    eventually(lambda: starts(execution_log) == 1)
    for process in (*psutil.Process(worker.pid).children(recursive=True), psutil.Process(worker.pid)):
        process.send_signal(signal.SIGTERM)
    eventually(lambda: "stopping" in worker.log)
    go.touch()
    assert worker.wait() == 0
    assert (job.refresh().status, job.attempt, starts(execution_log)) == (State.SUCCEEDED, 1, 1)


@pytest.mark.timeout(300)
@pytest.mark.slow
def test_a_job_due_in_an_hour_does_not_delay_the_shutdown(app: Rota, fleet: Fleet) -> None:
    job = app.named("quick").using(delay=3600).enqueue()
    worker = fleet.worker()
    eventually(lambda: app.workers())
    worker.send(signal.SIGTERM)
    assert worker.wait() == 0
    assert job.refresh().status is State.SCHEDULED


@pytest.mark.timeout(300)
@pytest.mark.slow
def test_a_signal_during_the_commit_of_a_claim_loses_no_job(
    postgres_server: PostgresServer, tmp_path: Path, execution_log: Path
) -> None:
    """The commits of claims wait for this test, by a trigger that is deferred to them."""
    with postgres_server.tables() as url, Rota(url) as app:
        fleet = Fleet(tmp_path, url, execution_log)
        try:
            job = app.named("quick").enqueue()
            with claims_held_up(url, app) as admin:
                worker = fleet.worker()
                eventually(lambda: admin.execute("select 1 from pg_locks where objid = 7 and not granted").fetchall())
                worker.send(signal.SIGTERM)
                eventually(lambda: "stopping" in worker.log)
            assert worker.wait() == 0, worker.log
            assert "Traceback" not in worker.log
            finish(app, fleet, [job.id])
            assert (job.refresh().status, job.attempt) == (State.SUCCEEDED, 1)
            assert account(app, [job.id], execution_log).repeated == {}
        finally:
            fleet.close()


@contextmanager
def claims_held_up(url: str, app: Rota) -> Iterator[psycopg.Connection]:
    schema = app.store.health().facts["schema"]
    with psycopg.connect(url.replace("schema=", "application_name="), autocommit=True) as admin:
        admin.execute(f"""set search_path to "{str(schema).replace('"', '""')}" """)
        admin.execute(
            "create function slow_down() returns trigger language plpgsql"
            " as $$ begin perform pg_advisory_xact_lock(7); return null; end $$"
        )
        admin.execute(
            "create constraint trigger slow after update of worker on rota_jobs deferrable initially deferred"
            " for each row when (new.worker is not null) execute function slow_down()"
        )
        admin.execute("select pg_advisory_lock(7)")
        yield admin
