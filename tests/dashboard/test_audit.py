"""The dashboard names who changed a job, a limit or a schedule."""

from __future__ import annotations

import re

from dashboard.shop import client_of, follow, post, submit, text
from rota.admin import audit
from rota.admin import jobs as admin_jobs
from rota.dashboard import Access
from rota.dashboard.views import bulk
from rota.errors import StoreUnavailable


def test_a_bulk_change_over_several_requests_is_one_record(memory, monkeypatch):
    monkeypatch.setattr(bulk, "STEP_SECONDS", 0)
    jobs = memory.task(name="t")(lambda: None).enqueue_many([()] * 1_100)
    client = client_of(memory, Access("operator", "<b>ada</b>"))
    page = submit(client, client.get("/jobs/change?action=cancel&scope=all&task=t"))
    while "so far" in text(page):
        page = submit(client, page)
    [record] = memory.audit_log()
    assert (record.source, record.jobs, record.description) == ("dashboard", 1_100, "cancelled 1,100 jobs matching task=t")
    for path in ("/audit", f"/jobs/{jobs[0].id}", f"/jobs/{jobs[-1].id}"):
        assert "<b>" not in client.get(path).text
        assert "cancelled 1,100 jobs" in text(client.get(path))


def test_a_deleted_job_a_limit_and_a_schedule_name_their_operator(memory):
    task = memory.task(name="t", concurrency=2)(lambda: None)
    job = task.enqueue()
    task.save_schedule("0 0 * * *")
    client = client_of(memory)
    post(client, "/jobs/change", {"action": "delete", "id": job.id})
    assert "was deleted by ada" in text(client.get(f"/jobs/{job.id}"))
    assert "by ada" in text(post(client, "/limits/override", {"name": "concurrency of t", "size": "5"}))
    assert "Paused by ada" in text(post(client, "/schedules/pause", {"task": "t", "name": "default"}))
    assert "by ada" not in text(post(client, "/schedules/resume", {"task": "t", "name": "default"}))


def test_a_store_error_reports_and_records_what_was_changed_before_it(memory, monkeypatch):
    monkeypatch.setattr(bulk, "STEP_SECONDS", 600)
    memory.task(name="t")(lambda: None).enqueue_many([()] * 600)
    client = client_of(memory)
    remaining_calls = [admin_jobs.change]

    def change_once(*args, **options):
        if not remaining_calls:
            raise StoreUnavailable("the store is unavailable")
        return remaining_calls.pop()(*args, **options)

    monkeypatch.setattr(admin_jobs, "change", change_once)
    page = submit(client, client.get("/jobs/change?action=delete&scope=all&task=t"))
    assert (page.status_code, "Deleted 500 jobs before this error" in text(page)) == (503, True)
    assert [each.jobs for each in memory.audit_log()] == [500]


def test_the_log_is_paged_without_a_gap_or_an_empty_last_page(memory, monkeypatch):
    monkeypatch.setattr("rota.dashboard.views.audit._PAGE_SIZE", 2)
    for number in range(4):
        audit.record(memory.store, "ada", "dashboard", "pause", f"paused q{number}", None)
    client = client_of(memory)
    first = client.get("/audit")
    second = follow(client, first, "Older")
    assert [re.findall(r"paused (q\d)", text(page)) for page in (first, second)] == [["q3", "q2"], ["q1", "q0"]]
    assert "Older" not in text(second)
