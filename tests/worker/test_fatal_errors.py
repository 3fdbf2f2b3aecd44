"""A worker that cannot do its work exits, so that its process manager notices."""

from __future__ import annotations

import logging
import sqlite3
import sys
import threading
from contextlib import closing
from datetime import UTC, datetime

import psycopg
import pytest

from rota import Job, Rota
from rota.model import State
from rota.worker import Worker
from support.workers import eventually, working
from worker.timers import StartTimeout


@pytest.mark.parametrize("store_url", ["sqlite", "postgres"], indirect=True)
def test_a_worker_whose_claims_always_fail_logs_an_error_and_exits(
    app: Rota, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    """The store answers, but refuses each claim. One that is away would be waited for."""
    monkeypatch.setattr("rota.worker.dispatch.dispatcher.FATAL_TRIES", 3)

    @app.task
    def quick() -> None: ...

    job = quick.enqueue()
    refuse_claims(app)
    assert Worker(app).run() == 1
    assert "consecutive errors in the dispatcher" in caplog.text
    assert app.workers() == []
    assert job.refresh().status is State.QUEUED


@pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)
def test_a_worker_that_can_never_heartbeat_exits_and_releases_its_jobs(
    app: Rota, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("rota.worker.heartbeat.FATAL_TRIES", 2)

    @app.task
    def quick() -> None: ...

    quick.enqueue()
    app.store.open()
    with closing(sqlite3.connect(str(app.stats().facts["path"]), isolation_level=None)) as file:
        file.execute(
            "create trigger refuse before update on rota_workers when new.lease_until > old.lease_until"
            " begin select raise(abort, 'no lease may be renewed'); end"
        )
    assert Worker(app, lease=0.6).run() == 1
    assert "the lease cannot be kept" in caplog.text
    assert app.workers() == []


@pytest.mark.parametrize("store_url", ["sqlite", "postgres"], indirect=True)
def test_a_worker_that_cannot_promote_due_jobs_exits_although_its_claims_succeed(
    app: Rota, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    """Else nobody would see that its jobs of later never start, as long as there are others."""
    monkeypatch.setattr("rota.worker.dispatch.dispatcher.FATAL_TRIES", 3)
    worker = Worker(app, poll=0.1)

    begun: list[Job[None]] = []
    later: list[Job[None]] = []

    @app.task
    def quick() -> None:
        begun.append(quick.enqueue())
        if len(begun) == 2:
            eventually(lambda: app.stats().states[State.SUCCEEDED])  # so it has claimed, and written what became of that
            later.append(quick.using(queue="later", delay=0.1).enqueue())
        worker.wait(0.01)

    quick.enqueue()
    refuse(app, "no job may be queued", "old.state = 'scheduled' and new.state = 'queued'")
    assert worker.run() == 1
    assert "no job may be queued" in caplog.text
    assert [each for each in app.workers() if not each.cannot_store] == []
    assert [job.refresh().status for job in later] == [State.SCHEDULED]


@pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)
def test_a_worker_exits_if_its_heartbeat_stops(store_url: str, caplog: pytest.LogCaptureFixture) -> None:
    """Whatever stopped it, a clock that exits for example: else its jobs would be another's while it runs them."""

    def clock() -> datetime:
        if threading.current_thread().name == "rota-heartbeat":
            sys.exit("the clock stands still")
        return datetime.now(UTC)

    with Rota(store_url, clock=clock) as app:
        assert Worker(app, lease=0.6).run() == 1
        assert "the lease cannot be kept, so the worker exits: SystemExit: the clock stands still" in caplog.text
        assert app.workers() == []


class Unprintable(BaseException):
    def __str__(self) -> str:
        raise RuntimeError("no words")


@pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)
def test_a_worker_exits_if_its_heartbeat_dies_of_an_unprintable_error(store_url: str, caplog: pytest.LogCaptureFixture) -> None:
    def clock() -> datetime:
        if threading.current_thread().name == "rota-heartbeat":
            raise Unprintable
        return datetime.now(UTC)

    with Rota(store_url, clock=clock) as app:
        worker = Worker(app, lease=0.6)
        assert worker.run() == 1
        assert worker.trouble is not None
        assert "the lease cannot be kept, so the worker exits: Unprintable: <its message cannot be shown" in worker.trouble
        assert worker.trouble in caplog.text
        assert app.workers() == []


@pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)
def test_a_worker_logs_why_it_exits_for_an_unprintable_error(store_url: str, caplog: pytest.LogCaptureFixture) -> None:
    """And leaves the store, although there is no clock to tell it the time."""
    ends = threading.Event()

    def clock() -> datetime:
        if ends.is_set():
            raise Unprintable
        return datetime.now(UTC)

    with Rota(store_url, clock=clock) as app:
        worker = Worker(app, poll=0.05)
        worker.start()
        eventually(app.workers)
        ends.set()
        assert worker.wait(30)
        assert worker.trouble is not None
        assert "Unprintable: <its message cannot be shown" in worker.trouble
        assert "the worker exits: " in caplog.text


class FailingHandler(logging.Handler):
    """Fails for each line of the thread that keeps the lease."""

    def emit(self, record: logging.LogRecord) -> None:
        if record.threadName == "rota-heartbeat":
            raise OSError("the log is full")


@pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)
def test_a_worker_exits_if_its_heartbeat_cannot_even_log(store_url: str) -> None:
    def clock() -> datetime:
        if threading.current_thread().name == "rota-heartbeat":
            raise ValueError("the clock stands still")
        return datetime.now(UTC)

    log = logging.getLogger("rota")
    full = FailingHandler()
    log.addHandler(full)
    try:
        with Rota(store_url, clock=clock) as app:
            assert Worker(app, lease=0.6).run() == 1
            assert app.workers() == []
    finally:
        log.removeHandler(full)


@pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)
def test_a_worker_whose_slots_are_all_hung_exits(
    app: Rota, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture, start_timeout: StartTimeout
) -> None:
    """It would claim for ever what it can never begin; whoever started it starts another."""
    monkeypatch.setattr("rota.worker.dispatch.timeouts.ALL_BLOCKED_TIMEOUT", 0.3)
    go = threading.Event()

    @app.task(timeout=0.1, max_attempts=1)
    def stuck() -> None:
        start_timeout()
        go.wait(30)

    @app.task
    def quick() -> None: ...

    jobs = stuck.enqueue_many([()] * 4)
    waiting = quick.enqueue()
    assert Worker(app, concurrency=2, poll=0.1).run() == 1
    go.set()
    assert "every slot (2) is held by a job that is still running after its timeout" in caplog.text
    assert app.workers() == []
    assert {job.refresh().status for job in jobs} == {State.FAILED}
    assert (waiting.refresh().status, waiting.attempt) == (State.QUEUED, 0)


@pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)
def test_a_worker_runs_jobs_although_it_cannot_check_its_store_for_warnings(app: Rota) -> None:
    """Here a table is not what its name says. Whether the worker can do its work, its work tells."""

    @app.task
    def quick() -> None: ...

    job = quick.enqueue()
    with closing(sqlite3.connect(str(app.stats().facts["path"]), isolation_level=None)) as file:
        file.execute("create table rota_seal (strange text)")
    with working(app):
        assert job.wait(30).status is State.SUCCEEDED


def refuse_claims(app: Rota) -> None:
    refuse(app, "no job may be claimed", "new.worker is not null")


def refuse(app: Rota, words: str, change: str) -> None:
    """Have the store say these words to a change of a job, by a trigger."""
    facts = app.stats().facts
    if facts["store"] == "sqlite":
        with closing(sqlite3.connect(str(facts["path"]), isolation_level=None)) as file:
            file.execute(
                f"create trigger refuse before update on rota_jobs when {change} begin select raise(abort, '{words}'); end"
            )
        return
    with psycopg.connect(app.url.replace("schema=", "application_name="), autocommit=True) as server:
        server.execute(psycopg.sql.SQL("set search_path to {}").format(psycopg.sql.Identifier(str(facts["schema"]))))
        server.execute(f"create function refuse() returns trigger language plpgsql as $$ begin raise '{words}'; end $$")
        server.execute(
            f"create trigger refuse before update on rota_jobs for each row when ({change}) execute function refuse()"
        )
