"""Stores stay correct beyond the sizes at which a call stops early, estimates or changes its query."""

import pytest

from rota import Rota
from rota.admin.search import Search, search_jobs
from rota.model import State, WorkerRow
from rota.model.queries import Partial
from rota.stores.shared.declarations import declaration_row, declarations
from rota.stores.shared.schedules import decode_all
from rota.stores.shared.series import series_table
from rota.stores.shared.worker_names import name_row, worker_labels
from support.apps import app, clock, clocked

__all__ = ["app", "clock", "clocked"]

on_redis = pytest.mark.parametrize("store_url", ["redis"], indirect=True)
on_sql = pytest.mark.parametrize("store_url", ["sqlite", "postgres"], indirect=True)


@on_sql
def test_a_prune_deletes_a_bounded_number_of_kept_outcomes_and_the_next_prune_continues(store_url, monkeypatch):
    monkeypatch.setattr("rota.stores.sql.retention.store._KEPT_PAGE", 2)
    monkeypatch.setattr("rota.stores.sql.retention.store._MAX_KEPT_PAGES", 2)
    with Rota(store_url, keep_succeeded=0) as app:
        part = app.task(name="part")(lambda: None)
        with app.together():
            parents = [part.enqueue() for _ in range(5)]
            part.using(after=parents).enqueue()
        app.drain()
        left = []
        for _ in range(2):
            app.store.prune({}, limit=10)
            left.append(sum(app.store.kept_outcome(job.id) is not None for job in parents))
    assert left == [1, 0]


@on_sql
def test_finished_jobs_beyond_the_sample_of_the_oldest_are_counted_exactly(clocked, clock, monkeypatch):
    monkeypatch.setattr("rota.stores.sql.search.store._OLDEST_SAMPLE", 1)
    jobs = []
    for task in "abb":
        jobs.append(job := clocked.send(task))
        job.cancel()
        clock.forward(60)
    first, second, _ = (job.refresh().row.due for job in jobs)
    counts = sorted((each.task, each.jobs, each.oldest) for each in clocked.store.finished_counts())
    assert counts == [("a", 1, first), ("b", 2, second)]


@on_redis
def test_a_search_scans_all_jobs_when_the_indexes_are_too_large_to_read(app, monkeypatch):
    jobs = [app.send("greet", name=name) for name in ("Grace", "Grace", "Bo", "Grace")]
    jobs[1].cancel()
    monkeypatch.setattr("rota.stores.redis.search.reads._MAX_INDEX_SIZE", 2)
    monkeypatch.setattr("rota.stores.redis.search.reads._indexed", lambda *_: pytest.fail("the indexes were read"))
    page = search_jobs(app.store, Search((State.QUEUED,), query="grace"))
    assert [row.id for row in page.jobs] == [jobs[3].id, jobs[0].id]


def workers(names):
    return [
        WorkerRow(name, name=name, host="here", pid=1, queues=None, tasks=[], concurrency=1, lease=1, version="1")
        for name in names
    ]


def test_a_workers_name_that_overwrites_another_is_not_shown_for_the_other_worker(app, monkeypatch):
    monkeypatch.setattr("rota.stores.shared.worker_names._ROWS", 1)
    for worker in workers("ab"):
        series_table(app.store).put(name_row(worker))
    assert worker_labels(app.store, {"a", "b"}, []) == {"b": "b at here"}


def test_the_declaration_of_a_worker_replaces_an_older_one(app, monkeypatch):
    monkeypatch.setattr("rota.stores.shared.declarations._ROWS", 1)
    for worker in workers("ab"):
        series_table(app.store).put(declaration_row(worker, [(worker.id, "daily")], 0))
    assert [(each.worker.id, each.schedules) for each in declarations(app.store)] == [("b", [("b", "daily")])]


@on_redis
def test_the_retrying_jobs_of_a_task_are_partial_if_not_all_waiting_jobs_were_examined(app, monkeypatch):
    monkeypatch.setattr("rota.stores.redis.search.failing._MAX_EXAMINED", 2)
    broken = app.task(name="broken", retry="1h")(lambda: 1 / 0)
    found = []
    for count in (2, 1):
        broken.enqueue_many([()] * count)
        app.drain()
        found.append(app.store.failures_of(["broken"], queue=None, each=10, retrying=True))
    assert [(len(jobs), isinstance(jobs, Partial)) for jobs in found] == [(2, False), (2, True)]


def test_the_warning_of_a_corrupt_schedule_quotes_its_start(caplog):
    assert decode_all(["§" * 300]) == []
    assert caplog.text.count("§") == 200
