"""Crashes repeat no job that runs at most once, and fail no job that never started."""

from __future__ import annotations

import json
import signal
from collections import Counter
from pathlib import Path
from typing import Any

import pytest
from fleet import Fleet, Program, all_final, rescue, rows_of

from rota import Rota, State
from rota.admin.transfer import move
from support.execution_log import lines, starts
from support.postgres_servers import PostgresServer
from support.workers import eventually

pytestmark = pytest.mark.slow


def worker(fleet: Fleet, url: str = "", **options: Any) -> Program:
    return fleet.program("support.at_most_once_tasks", json.dumps({"poll": 0.2} | options), url=url)


def start_counts(execution_log: Path) -> Counter[str]:
    return Counter(line.job for line in lines(execution_log))


@pytest.mark.all_stores
@pytest.mark.full(unless="sqlite")
def test_a_crash_fails_no_prefetched_job(app: Rota, fleet: Fleet, execution_log: Path) -> None:
    jobs = app.named("one attempt").using(max_attempts=1).enqueue_many([(str(execution_log), n == 300) for n in range(600)])
    ids = [job.id for job in jobs]
    first = worker(fleet, concurrency=1)
    assert first.wait() != 0
    rescue(app, first)
    worker(fleet)
    eventually(lambda: all_final(app, ids))
    assert start_counts(execution_log) == dict.fromkeys(ids, 1)
    assert str(jobs[300].refresh().row.reason).startswith("worker lost")


@pytest.mark.parametrize("moved", [False, True])
@pytest.mark.all_stores
@pytest.mark.full(unless="False|sqlite")
def test_a_killed_worker_fails_the_job(app: Rota, fleet: Fleet, execution_log: Path, tmp_path: Path, moved: bool) -> None:
    job = app.send("thread", str(execution_log), 600)
    first = worker(fleet)
    eventually(lambda: starts(execution_log))
    first.kill()
    url = f"sqlite:///{tmp_path / 'moved.db'}" if moved else fleet.url
    if moved:
        app.store.expire(app.store.workers()[0].id)
        assert move(fleet.url, url).differences == []
    else:
        rescue(app, first)
    worker(fleet, url)
    with Rota(url) as other:
        failed = other.get(job.id).wait(60)
    assert (failed.status, starts(execution_log)) == (State.FAILED, 1)
    assert str(failed.row.reason).startswith("interrupted: worker lost")


def test_crashes_of_postgres_repeat_no_job(disposable_postgres: PostgresServer, tmp_path: Path, execution_log: Path) -> None:
    fleet = Fleet(tmp_path, disposable_postgres.url(), execution_log)
    try:
        with Rota(fleet.url) as app:
            ids = [
                job.id
                for task in ("thread", "coroutine")
                for job in app.named(task).enqueue_many([(str(execution_log), 0.005)] * 300)
            ]
            for _ in range(2):
                worker(fleet, lease=30)
            for count in (100, 250, 400):
                eventually(lambda count=count: starts(execution_log) >= count)
                disposable_postgres.restart("immediate")
            eventually(lambda: all_final(app, ids))
            assert start_counts(execution_log) == dict.fromkeys(ids, 1)
            assert {row.state for row in rows_of(app, ids)} <= {State.SUCCEEDED, State.FAILED}
    finally:
        fleet.close()


@pytest.mark.slow
@pytest.mark.parametrize("shared_url", ["sqlite"], indirect=True)
def test_a_job_that_keeps_its_permit_until_the_exit_is_reported(app: Rota, fleet: Fleet, execution_log: Path) -> None:
    job = app.send("limited", str(execution_log), 600)
    stopped = fleet.program(
        "rota", "worker", "--app", "support.limited_once_tasks:app", "--shutdown-timeout", "0s", "--log-format", "json"
    )
    eventually(lambda: starts(execution_log))
    stopped.send(signal.SIGTERM)
    assert stopped.wait() == 0
    assert job.refresh().status is State.FAILED
    assert stopped.log.count("on_failure: Interrupted") == 1
    assert [json.loads(line).get("event") for line in stopped.log.splitlines()].count("failed") == 1
    assert "release them immediately (started at-most-once jobs fail instead)" in stopped.log
