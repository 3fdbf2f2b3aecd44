"""A worker whose outcomes the store refuses is reported as a problem for as long as that lasts."""

import sqlite3
from contextlib import closing

import pytest

from rota import Rota
from rota.metrics import exposition
from rota.rules import retention as pruning
from rota.worker import Worker
from support.workers import eventually, working

REFUSE = "create trigger refuse before insert on rota_history begin select raise(abort, 'no room at the inn'); end"


@pytest.fixture
def refusing(jobs_db):
    with Rota(f"sqlite:///{jobs_db}") as app, closing(sqlite3.connect(jobs_db, timeout=30)) as database:
        job = app.task(name="t")(lambda: None).enqueue()
        database.execute(REFUSE)
        yield app, job, database


def reported(app):
    return [problem.text for problem in app.check() if problem.name in ("outcomes", "fallen")]


def test_refused_outcomes_are_a_problem_until_an_outcome_is_stored(refusing, monkeypatch):
    monkeypatch.setattr("rota.worker.outcome_watch.REPORT_AFTER", 0.0)
    monkeypatch.setattr("rota.worker.dispatch.dispatcher.FATAL_TRIES", 1000)
    app, job, database = refusing
    with working(app, lease=1.5):
        [text] = eventually(lambda: reported(app))
        assert "cannot store outcomes" in text
        assert 'rota_problems{trouble="outcomes"} 1.0' in exposition(app)[0].decode()
        database.execute("drop trigger refuse")
        job.wait(30)
        eventually(lambda: not reported(app))


def test_refused_outcomes_stay_a_problem_after_they_make_the_worker_exit(refusing, monkeypatch):
    monkeypatch.setattr("rota.worker.dispatch.dispatcher.FATAL_TRIES", 2)
    app, _, _ = refusing
    worker = Worker(app)
    worker.start()
    assert worker.wait(30)
    [text] = reported(app)
    assert "no room at the inn" in text


@pytest.mark.slow
def test_a_worker_that_cannot_prune_is_a_problem_until_it_can(jobs_db, monkeypatch):
    monkeypatch.setattr(pruning, "MIN_INTERVAL", 0.05)
    monkeypatch.setattr(pruning, "MAX_INTERVAL", 0.05)
    url = f"sqlite:///{jobs_db}"
    with Rota(url, keep_succeeded=0.01) as app, closing(sqlite3.connect(jobs_db, timeout=30)) as database:
        app.task(name="t")(lambda: None).enqueue()
        database.execute(REFUSE.replace("insert", "delete"))
        with working(app):
            [problem] = eventually(lambda: [each for each in app.check() if each.name == "pruning"])
            assert not reported(app)
            assert "no room at the inn" in problem.text
            database.execute("drop trigger refuse")
            eventually(lambda: not app.check())
