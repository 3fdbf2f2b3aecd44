"""A worker that lives for seconds does the housekeeping too."""

from datetime import UTC, datetime, timedelta

from rota import Rota
from rota.worker import Worker
from support.patience import PATIENCE


def test_a_burst_prunes_the_old_jobs_that_the_health_check_reports(store_url, monkeypatch):
    monkeypatch.setattr("rota.rules.retention.MIN_BATCH", 2)
    monkeypatch.setattr("rota.worker.retention._EXIT_BUDGET", PATIENCE)
    monkeypatch.setattr("rota.worker.retention._STOP_TIMEOUT", PATIENCE)
    with Rota(store_url, clock=lambda: datetime.now(UTC) - timedelta(days=3)) as earlier:
        earlier.task(lambda: None, name="work").enqueue_many([()] * 5)
        earlier.drain()
    with Rota(store_url) as app:
        assert app.check(jobs=True) == []  # the retention of an app without its code is unknown
        task = app.task(lambda: None, name="work")
        assert [(each.name, each.jobs) for each in app.check(jobs=True)] == [("pruning", 5)]
        job = task.enqueue()
        worker = Worker(app, burst=True)
        worker.start()
        assert worker.wait(PATIENCE)
        assert (list(app.jobs()), app.check(jobs=True)) == ([job], [])
