"""Workers record history, on a timer and at shutdown, and no failure of it affects a job."""

from __future__ import annotations

import sqlite3
import time
from contextlib import closing
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from rota import Rota, State, StoreUnavailable, current_job
from rota._utils.clock import SECOND
from rota.execution.history.recorder import HistoryRecorder
from rota.model import Lost, SeriesRow
from rota.stores.shared.history import history_of, roll_up_pending
from rota.testing.contract.helpers import NOW, claim, join, new, put
from support.workers import eventually, working

pytestmark = [pytest.mark.slow, pytest.mark.all_stores]


@pytest.fixture
def frequent_flushes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.worker.history.FLUSH_INTERVAL", 0.02)


def test_an_embedded_worker_flushes_at_shutdown(store_url: str) -> None:
    with Rota(store_url, keep_succeeded=0) as app:
        began = time.monotonic()
        app.task(name="nap")(lambda: time.sleep(0.03)).enqueue()
        time.sleep(0.1)
        with app.beside():
            eventually(lambda: not app.jobs())
        total = app.history(task="nap").total
        assert total.succeeded == 1
        assert total.run.max >= 0.03 * SECOND
        assert 0.05 * SECOND <= total.wait.max <= (time.monotonic() - began) * SECOND


@pytest.mark.usefixtures("frequent_flushes")
def test_running_workers_flush_on_a_timer_and_count_each_attempt_once(store_url: str) -> None:
    with Rota(store_url) as app:
        task = app.task(name="tests.task")(lambda: None)
        put(app.store, new(args="{}"))
        # The lease expired long ago. It is short because the rescue's grace period grows with it.
        assert claim(app.store, join(app.store, now=NOW, lease=SECOND))
        with working(app), working(app):
            for _ in range(40):
                task.enqueue()
            eventually(lambda: app.history().total.attempts >= 42)
            eventually(lambda: any(point.depth for point in app.history().points))
        total = app.history().total
        assert (total.lost, total.attempts) == (1, 42)


def test_a_transactional_completion_counts_as_one_success(jobs_db: Path) -> None:
    with Rota(f"sqlite:///{jobs_db}") as app:

        @app.task
        def book() -> None:
            with closing(sqlite3.connect(jobs_db, timeout=30)) as connection, connection:
                current_job().finish_within(connection)
            raise ValueError("after the commit")

        job = book.enqueue()
        with working(app):
            eventually(lambda: job.refresh().status is State.SUCCEEDED)
        book.enqueue()
        app.drain()
        total = app.history().total
        assert (total.succeeded, total.attempts) == (2, 2)


@pytest.mark.usefixtures("frequent_flushes")
def test_jobs_run_while_history_fails_and_are_recorded_afterwards(jobs_db: Path, caplog: pytest.LogCaptureFixture) -> None:
    with Rota(f"sqlite:///{jobs_db}") as app, closing(sqlite3.connect(jobs_db, timeout=30)) as database:
        task = app.task(name="greet")(lambda: None)
        job = task.enqueue()
        database.execute("create trigger refuse before insert on rota_metrics begin select raise(abort, 'refused'); end")
        with working(app) as worker:
            eventually(lambda: job.refresh().status is State.SUCCEEDED and "history cannot be recorded" in caplog.text)
            assert caplog.text.count("history cannot be recorded") == 1
            database.execute("drop trigger refuse")
            eventually(lambda: app.history().total.succeeded == 1)
        assert worker.trouble is None


@pytest.mark.parametrize("rolled_up", [False, True])
def test_a_batch_whose_reply_was_lost_counts_once(store_url: str, rolled_up: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    with Rota(store_url) as app:
        history = history_of(app.store)
        recorder = HistoryRecorder.of(app.store, True, app.now, resends=True)
        assert history is not None
        assert recorder is not None
        write = history.put_series
        job = Lost("id", "greet", "mail", 1, "worker", State.QUEUED)

        def lose_reply(row: SeriesRow) -> int:
            write(row)
            raise StoreUnavailable("the reply was lost")

        recorder.lost([job])
        with monkeypatch.context() as patch:
            patch.setattr(history, "put_series", lose_reply)
            recorder.flush()
        assert recorder.has_data
        if rolled_up:
            assert roll_up_pending(history, None, app.store.health().now)
        recorder.lost([job])
        recorder.flush()
        assert app.history().total.lost == 2


def test_a_worker_counts_wait_time_from_the_resume(store_url: str) -> None:
    with Rota(store_url) as app:
        app.pause("default")
        job = app.task(name="greet")(lambda: None).using(run_at=datetime.now(UTC) - timedelta(hours=1)).enqueue()
        with working(app):
            resumed = time.monotonic()
            app.resume("default")
            eventually(lambda: job.refresh().status is State.SUCCEEDED)
        wait = app.history().total.wait
        assert wait.count == 1
        assert wait.max <= (time.monotonic() - resumed + 1) * SECOND
