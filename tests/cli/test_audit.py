"""Commands record who changed what, report what they did, and exit with a job's outcome."""

from __future__ import annotations

import sys
from types import ModuleType

import pytest

from rota import Cron, Rota, StoreUnavailable
from rota._utils.clock import SECOND
from rota.admin import audit
from rota.stores.shared.history import roll_up_pending
from support.workers import working


@pytest.fixture(autouse=True)
def ada(monkeypatch):
    monkeypatch.setenv("ROTA_USER", "ada")


def described(app, **which):
    return [(each.user, each.description, each.jobs) for each in app.audit_log(**which)]


@pytest.mark.all_stores
def test_a_bulk_change_is_one_record_that_only_its_jobs_show(shop, call):
    jobs = shop.bill.enqueue_many([(order,) for order in range(600)])
    call("jobs", "cancel", "--queue", "bills", "--status", "queued", "--yes")
    call("jobs", "delete", jobs[0].id)
    cancelled = ("ada", "cancelled 600 jobs matching state=queued and queue=bills", 600)
    assert described(shop.app) == described(shop.app, job=jobs[0].id) == [("ada", "deleted 1 job", 1), cancelled]
    assert [each["action"] for each in call.json("jobs", "show", jobs[-1].id)["changes"]] == ["cancel"]
    assert described(shop.app, job=shop.waiting.id) == []
    first = call.json("audit", "--limit", "1")
    second = call.json("audit", "--before", str(first["next"]))
    assert ([each["jobs"] for each in first["changes"] + second["changes"]], second["next"]) == ([1, 600], None)


def test_the_audit_log_omits_commands_that_change_nothing_and_search_terms(shop, call):
    call("jobs", "cancel", shop.greeted.id, status=1)
    call("jobs", "delete", "--status", "failed", "--dry-run")
    call("limits", "clear", "nothing")
    call("jobs", "retry", "--search", "order=1", "--yes")
    assert described(shop.app) == [("ada", "retried 1 job matching state=failed and a search", 1)]


def test_replacing_a_debounced_job_is_reported_and_audited(shop, call, tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "indexing", module := ModuleType("indexing"))
    module.app = shop.app

    @shop.app.task(name="index", key=lambda doc: str(doc), replace=True, delay="1h")
    def index(doc: int) -> None: ...

    index.save_schedule(Cron("@daily"), 1)
    job = index.enqueue(1)
    assert "its arguments were replaced" in call.result("schedules", "run", "index", "--app", "indexing:app").stderr
    assert "replaced the arguments" in shop.app.audit_log(job=job.id)[0].description
    (rows := tmp_path / "rows.csv").write_text("doc\n1\n2\n")
    sent = call.json("send", "index", "--from", str(rows), "--app", "indexing:app")
    assert (sent["enqueued"], sent["replaced"]) == (1, 1)
    done = f"enqueued 1 job of task 'index' from {rows}; 1 row replaced the arguments of a waiting job"
    assert described(shop.app)[0] == ("ada", done, 2)


def test_an_override_names_its_operator_until_code_replaces_it(shop, call):
    call("limits", "set", "partner", "5/s")
    assert [each["set_by"] for each in call.json("limits")["limits"]] == ["ada"]
    with Rota(shop.app.url) as other:
        other.set_limit("partner", "9/s")
    assert [each["set_by"] for each in call.json("limits")["limits"]] == [None]


def test_records_of_one_instant_are_all_kept_for_thirty_days(shop):
    day = 86_400 * SECOND
    id = shop.app.send("t").id
    for user in ("ada", "bo"):
        audit.record(shop.app.store, user, "dashboard", "retry", "retried 1 job", 100 * day, ids=[id])
    assert [each.user for each in audit.records(shop.app.store, limit=5, before=None, now=129 * day)] == ["bo", "ada"]
    roll_up_pending(shop.app.store, None, 131 * day)
    assert audit.records_of_job(shop.app.store, id) == audit.records(shop.app.store, limit=5, before=None, now=101 * day) == []


@pytest.mark.parametrize("how", [("--failing",), ("--failing", "--followers"), ("--status", "queued")])
def test_a_retry_counts_the_jobs_that_were_already_queued(url, call, how):
    with Rota(url) as app:
        task = app.task(name="t", retry="0s")(lambda: 1 / 0)
        jobs = task.enqueue_many([()] * 3)
        for _ in jobs:
            app.run_one()
        app.pause_task("t")
        assert "retried 3 of 3 jobs" in call("jobs", "retry", *how, "--yes")
        assert [job.refresh().attempt for job in jobs] == [0] * 3


def test_waiting_exits_with_the_outcome(shop, call):
    call("jobs", "wait", shop.greeted.id)
    assert "order 1 was refunded" in call.result("jobs", "wait", shop.refused[0].id).stderr
    assert call.json("jobs", "wait", shop.later.id, "--timeout", "0.01", status=124)["status"] == "scheduled"
    with working(shop.app):
        assert call.json("send", "shop.greet", "Bo", "--wait")["result"] == "hello, Bo!"
        call("send", "shop.bill", "7", "--wait", status=1)


@pytest.mark.all_stores
def test_a_short_id_finds_an_old_job(shop, call):
    shop.bill.enqueue_many([(order,) for order in range(2_100)])
    assert call.json("jobs", "show", f"[{shop.greeted.id[-8:]}]")["id"] == shop.greeted.id


def test_a_page_has_each_record_once_whatever_its_age(url):
    now, day = 100 * 86_400 * SECOND, 86_400 * SECOND
    # The first read ends ten seconds ago, and the second a minute before that.
    times = [now - age for age in (0, 10 * SECOND, 10 * SECOND + 1, 70 * SECOND + 1, 70 * SECOND + 2, day, 29 * day)]
    with Rota(url) as app:
        id = app.send("t").id
        for at in reversed(times):
            audit.record(app.store, "ada", "dashboard", "retry", "retried 1 job", at, ids=[id])
        for job in (None, id):
            assert [each.at for each in audit.records(app.store, limit=10, before=None, now=now, job=job)] == times
            assert [each.at for each in audit.records(app.store, 3, times[2], now, job)] == times[3:6]


def test_a_continued_record_keeps_its_earlier_jobs_and_counts_those_that_it_cannot_link(url, monkeypatch):
    monkeypatch.setattr(audit, "MAX_LINKED", 5)
    ids = [f"0198c0de-0000-7000-8000-{number:010}00" for number in range(6)]  # they share a row of the index
    with Rota(url) as app:
        recorder = audit.Recorder(app.store, "ada", "dashboard", "delete", app.now)
        for end in (2, 4, 6):
            recorder.add(f"deleted {end} jobs", 2, ids[end - 2 : end])
        assert (described(app), app.audit_log()[0].ids) == ([("ada", "deleted 6 jobs", 6)], tuple(ids[:5]))
        assert [len(app.audit_log(job=id)) for id in ids] == [1, 1, 1, 1, 1, 0]


@pytest.mark.parametrize(("user", "action"), [("bo", "delete"), ("ada", "retry")])
def test_a_record_is_continued_only_by_its_user_and_action(url, user, action):
    with Rota(url) as app:
        at = audit.record(app.store, "ada", "dashboard", "delete", "first", SECOND, jobs=2)
        audit.record(app.store, user, "dashboard", action, "second", 2 * SECOND, jobs=1, continues=at)
        assert [(each.description, each.jobs) for each in audit.records(app.store, limit=5, before=None, now=3 * SECOND)] == [
            ("second", 1),
            ("first", 2),
        ]


def test_a_record_catches_up_after_a_failed_write(url, monkeypatch):
    def unavailable(*args, **kwargs):
        raise StoreUnavailable("the store is unavailable")

    with Rota(url) as app:
        missed = app.send("t").id
        written = app.send("t").id
        recorder = audit.Recorder(app.store, "ada", "dashboard", "cancel", app.now)
        with monkeypatch.context() as patch:
            patch.setattr(audit, "record", unavailable)
            recorder.add("cancelled 1 job", 1, [missed])
        assert isinstance(recorder.error, StoreUnavailable)
        recorder.add("cancelled 2 jobs", 1, [written])
        assert (recorder.error, described(app, job=missed)) == (None, [("ada", "cancelled 2 jobs", 2)])


def test_a_pause_keeps_its_operator_when_another_edits_or_runs_the_schedule(url):
    key, users = ("report", "nightly"), []
    with Rota(url) as app:
        for user, action in (("ada", "pause"), ("bo", "edit"), ("bo", "run"), ("bo", "resume")):
            audit.record(app.store, user, "dashboard", action, action, None, subject=audit.schedule_subject(*key))
            users.append([each.user for each in audit.pauses_by(app.store, [key]).values()])
    assert users == [["ada"], ["ada"], ["ada"], []]
