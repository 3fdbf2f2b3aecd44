"""A worker or a purge never deletes what another app keeps."""

import sqlite3
from contextlib import ExitStack, closing
from datetime import UTC, datetime, timedelta

import pytest

from rota import Rota
from rota._utils.clock import SECOND
from rota._utils.ids import new_id
from rota.admin.transfer import move
from rota.model import WorkerRow
from rota.stores.shared.app_retentions import read_app_retentions
from rota.testing import emptied
from rota.worker import Worker
from support.patience import PATIENCE
from support.workers import eventually, working


@pytest.fixture
def app_with(store_url, monkeypatch):
    """Open an app with tasks of these names."""
    monkeypatch.setattr("rota.worker.retention._STOP_TIMEOUT", PATIENCE)

    def open_app(*tasks, url=store_url, **settings):
        app = stack.enter_context(Rota(url, **settings))
        for name in tasks:
            app.task(lambda: None, name=name)
        return app

    with ExitStack() as stack:
        yield open_app


@pytest.fixture
def old_jobs(app_with):
    """Leave a job of each task that was cancelled ten days ago, and store no period. The default is a week."""

    def leave(*tasks):
        earlier = app_with(*tasks, clock=lambda: datetime.now(UTC) - timedelta(days=10))
        for task in earlier.tasks.values():
            task.enqueue().cancel()

    return leave


def left_by_burst(app):
    worker = Worker(app, burst=True)
    worker.start()
    assert worker.wait(PATIENCE)
    return sorted(job.task for job in app.jobs())


def shortenings(caplog):
    return [message.partition(":")[0] for message in caplog.messages if "shortened" in message]


@pytest.mark.parametrize(("kept", "deleted"), [("90d", 1), (None, 1), ("9d", 2)])
def test_a_purge_without_an_age_keeps_what_the_jobs_own_app_keeps(app_with, old_jobs, kept, deleted):
    old_jobs("invoice", "mine")
    app_with("invoice", keep_cancelled=kept).declare()
    app_with("mine", keep_cancelled="90d").declare()
    assert app_with().purgeable()["cancelled"] == deleted - 1
    assert app_with("mine").purge()["cancelled"] == deleted


@pytest.mark.all_stores
def test_a_purge_without_an_age_keeps_what_a_live_worker_keeps(app_with, old_jobs, monkeypatch):
    monkeypatch.setattr("rota.worker.retention._STORE_DELAY", 3600)  # its periods are not stored yet
    old_jobs("invoice")
    with working(app_with("invoice", keep_cancelled=None)):
        script = app_with()
        eventually(script.store.workers)
        assert script.purge()["cancelled"] == app_with("invoice").purge()["cancelled"] == 0


@pytest.mark.all_stores
def test_a_retention_period_outlasts_its_worker_but_does_not_bind_an_explicit_purge(app_with, old_jobs):
    left_by_burst(app_with("charge", keep_cancelled="90d"))
    old_jobs("charge", "fix", "unknown")
    script = app_with("fix")
    assert left_by_burst(script) == ["charge"]
    assert script.check(jobs=True) == []
    assert script.purge(cancelled=0) == {"cancelled": 1}


@pytest.mark.all_stores
def test_a_shorter_period_applies_and_is_logged_once_the_old_workers_are_gone(app_with, old_jobs, caplog):
    old, new = app_with("charge", "removed", keep_cancelled=None), app_with("charge", "added")
    old_jobs("added", "charge", "removed", "unknown")
    old.declare()
    with working(old):
        eventually(old.workers)
        assert left_by_burst(new) == ["charge", "removed", "unknown"]
    assert shortenings(caplog) == []
    assert left_by_burst(new) == left_by_burst(new) == ["removed"]
    assert shortenings(caplog) == ["keep_cancelled is shortened from forever to 7 days for charge"]


@pytest.mark.slow
@pytest.mark.parametrize("method", ["drain", "declare"])
def test_a_process_that_does_not_prune_stores_its_periods_and_shortens_none(app_with, old_jobs, method):
    old_jobs("charge")
    for period in ("1d", "90d", "1d"):
        getattr(app_with("charge", keep_cancelled=period), method)()
    assert left_by_burst(app_with("fix")) == ["charge"]


@pytest.mark.slow
def test_a_shorter_period_of_another_app_makes_a_worker_delete_nothing(app_with, old_jobs):
    old_jobs("fix")
    app_with("fix").declare()
    production = app_with("charge", keep_cancelled="90d")
    assert left_by_burst(production) == ["fix"]


@pytest.mark.slow
def test_the_period_of_a_task_waits_for_a_worker_whose_app_keeps_longer(app_with, old_jobs, caplog):
    old, new = app_with("charge", keep_cancelled="90d"), app_with()
    new.task(lambda: None, name="charge", keep_cancelled="1h")
    old_jobs("charge")
    with working(old):
        eventually(old.workers)
        assert left_by_burst(new) == ["charge"]
    assert left_by_burst(new) == []
    assert shortenings(caplog) == ["keep_cancelled is shortened from 90 days to 1 h for charge"]


@pytest.mark.slow
def test_a_worker_that_reports_no_periods_is_left_to_prune_its_jobs(app_with, old_jobs):
    app = app_with("shared", "fix")
    app.task(lambda: None, name="own", keep_cancelled="1h")
    old_jobs("charge", "fix", "own", "shared")
    old = WorkerRow(
        new_id(),
        "old",
        host="host",
        pid=1,
        queues=None,
        tasks=["charge", "own", "shared"],
        concurrency=1,
        lease=3_600 * SECOND,
        version="0.6.0",
    )
    app.store.join(old)
    assert left_by_burst(app) == ["charge", "own", "shared"]
    app.store.leave(old.id)
    assert left_by_burst(app) == []


@pytest.mark.slow
def test_a_worker_stores_its_periods_before_it_prunes_and_adds_later_tasks(app_with, old_jobs, monkeypatch):
    monkeypatch.setattr("rota.worker.retention._STORE_DELAY", 0)
    monkeypatch.setattr("rota.rules.retention.MAX_INTERVAL", 3_600)
    production = app_with("first", keep_cancelled="90d")
    old_jobs("late")
    with working(production):
        eventually(lambda: "first" in read_app_retentions(production.store))
        production.task(lambda: None, name="late")
    assert left_by_burst(app_with("fix")) == ["late"]


@pytest.mark.slow
def test_periods_move_with_the_jobs_and_end_when_a_store_is_emptied(app_with, old_jobs, store_url, tmp_path):
    source = f"sqlite:///{tmp_path}/source.db"
    app_with("charge", url=source, keep_cancelled="90d").declare()
    move(source, store_url)
    old_jobs("charge")
    assert left_by_burst(app_with("fix")) == ["charge"]
    emptied(store_url)
    old_jobs("charge")
    assert left_by_burst(app_with("fix")) == []


@pytest.mark.slow
@pytest.mark.all_stores
def test_a_burst_that_runs_out_of_time_among_kept_jobs_leaves_the_rest_to_the_next(app_with, old_jobs, monkeypatch):
    monkeypatch.setattr("rota.worker.retention._EXIT_BUDGET", 0)
    monkeypatch.setattr("rota.stores.sql.retention.store._WINDOW", 2)
    monkeypatch.setattr("rota.stores.redis.retention.store.MAX_PER_SCRIPT", 2)
    app_with("charge", "ship", keep_cancelled="90d").declare()
    old_jobs("charge", "ship", "fix")
    script = app_with("fix")
    assert left_by_burst(script) == ["charge", "fix", "ship"]
    assert left_by_burst(script) == ["charge", "ship"]


@pytest.mark.slow
@pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)
def test_a_worker_that_is_refused_the_stored_periods_prunes_only_its_own_tasks(app_with, old_jobs, store_url):
    old_jobs("charge", "fix")
    with closing(sqlite3.connect(store_url.removeprefix("sqlite:///"))) as database:
        database.execute("create trigger refuse before insert on rota_metrics begin select raise(abort, 'refused'); end")
    assert left_by_burst(app_with("fix", history=False)) == ["charge"]


@pytest.mark.parametrize("method", ["drain", "declare"])
def test_a_first_period_or_one_that_moves_to_the_app_is_not_logged_as_a_shortening(app_with, caplog, method):
    old = app_with()
    old.task(lambda: None, name="charge", keep_succeeded="1h", keep_cancelled="90d")
    getattr(old, method)()
    left_by_burst(app_with("charge", keep_cancelled="90d"))
    assert shortenings(caplog) == []
