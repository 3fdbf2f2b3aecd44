"""Actions on jobs, queues, limits and schedules, and their log."""

from __future__ import annotations

import io
import logging
from datetime import UTC, datetime

import pytest
from werkzeug.test import Client

from dashboard.shop import SAME_ORIGIN, Shop, client_of, follow, keep_counting, listed, post, submit, text
from rota import Limit, Rota
from rota.admin import search
from rota.dashboard.states import size as size_state
from rota.dashboard.views import bulk
from rota.rules.limits.sizes import read_size
from support.app_helpers import states

pytestmark = pytest.mark.all_stores


@pytest.fixture(autouse=True)
def _log_actions(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO, "rota.dashboard")


def logged(caplog: pytest.LogCaptureFixture) -> list[tuple[str, str]]:
    return [(each.dashboard_user, each.dashboard_action) for each in caplog.records if each.name == "rota.dashboard"]


def test_one_job_is_retried_cancelled_and_deleted(shop: Shop, client: Client, caplog: pytest.LogCaptureFixture) -> None:
    job = shop.failed[0]
    page = submit(client, client.get(f"/jobs/{job.id}"), action="retry")
    assert ("Retried 1 job." in text(page), states(job)) == (True, ["queued"])
    page = submit(client, page, action="cancel")
    assert states(job) == ["cancelled"]
    page = submit(client, client.get(f"/jobs/change?action=delete&from=job&id={job.id}"))
    assert (page.request.path, client.get(f"/jobs/{job.id}").status_code) == ("/jobs", 404)
    assert logged(caplog) == [("ada", "retry"), ("ada", "cancel"), ("ada", "delete")]
    assert job.id in caplog.messages[-1]


def test_selected_jobs_are_counted_before_they_are_edited(shop: Shop, client: Client) -> None:
    first, second, third = shop.queued
    page = client.get("/jobs/change", query_string={"action": "edit", "id": [first.id, second.id, shop.running.id]})
    assert "Edit 2 jobs?" in text(page)
    assert "Skipping 1 selected job" in text(page)
    submit(client, page, new_queue="later", new_priority="7", new_run_at="2099-01-01T09:00")
    assert states(first, second, third) == ["scheduled", "scheduled", "queued"]
    (row,) = shop.app.store.get([second.id])
    assert (row.queue, row.priority, row.due) == ("later", 7, datetime(2099, 1, 1, 9, tzinfo=UTC).timestamp() * 1_000_000)


def test_a_job_that_succeeded_after_the_page_was_shown_is_not_run_again(shop: Shop, client: Client) -> None:
    page = client.get(f"/jobs/change?action=retry&id={shop.queued[0].id}")
    shop.app.drain(["mail"])
    assert "your page was out of date" in text(submit(client, page))
    assert states(shop.queued[0]) == ["succeeded"]


def test_an_empty_selection_never_means_all_jobs(shop: Shop, client: Client) -> None:
    assert "No job is selected" in text(post(client, "/jobs/change", {"action": "delete", "queue": "mail"}))
    assert "not confirmed" in text(post(client, "/jobs/change", {"action": "delete", "scope": "all"}))
    assert len(shop.app.jobs()) == len(shop.jobs)


def test_a_bulk_change_keeps_to_its_filter_and_spares_later_jobs(app: Rota) -> None:
    matching, other = app.send("greet", name="Ada"), app.send("greet", name="Grace")
    client = client_of(app)
    page = client.get("/jobs/change?action=cancel&scope=all&q=ada")
    assert "Cancel 1 job?" in text(page)
    later = app.send("greet", name="Ada")
    assert "Cancelled 1 job." in text(submit(client, page))
    assert states(matching, other, later) == ["cancelled", "queued", "queued"]


def test_a_long_change_reports_progress_and_any_process_continues_it(
    memory: Rota, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(bulk, "STEP_SECONDS", 0)
    memory.task(name="tick")(lambda: None).enqueue_many([()] * 600)
    client = client_of(memory)
    page = submit(client, client.get("/jobs/change?action=edit&scope=all&queue=default"), new_queue="moved")
    assert "Edited 500 jobs so far. 600 jobs matched" in text(page)
    assert "Edited 600 jobs." in text(submit(client_of(memory), page))
    assert {queue.name: queue.jobs for queue in memory.queues()} == {"default": 0, "moved": 600}
    assert logged(caplog) == [("ada", "edit")] * 2


def test_an_incomplete_count_is_marked_and_can_be_continued(memory: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(search, "MAX_LOADED", 10)
    monkeypatch.setattr(bulk, "_COUNT_SECONDS", 0)
    for _ in range(15):
        memory.send("greet", name="Ada")
    client = client_of(memory)
    page = client.get("/jobs/change?action=delete&scope=all&q=ada")
    assert "Delete at least 10 jobs?" in text(page)
    assert "Delete 15 jobs?" in text(keep_counting(client, page))


def test_an_override_that_workers_ignore_is_not_shown_as_in_force(shop: Shop, client: Client) -> None:
    shop.app.store.set_limit("exports", read_size("10/m"))
    shop.app.store.set_limit("gone", read_size("3"))
    page = text(post(client, "/limits/override", {"name": "gone", "size": "4"}))
    assert "Stored the override, but workers ignore" in page
    assert ("exports 1 at once" in page, "Override 10/m, ignored" in page) == (True, True)
    assert "gone Override 4, may be ignored" in page


def test_queues_limits_and_schedules_are_changed(shop: Shop, client: Client, caplog: pytest.LogCaptureFixture) -> None:
    app = shop.app
    assert "by ada, resumes in" in text(post(client, "/queues/pause", {"queue": "mail", "seconds": "300"}))
    assert [queue.name for queue in app.queues() if queue.paused] == ["mail"]
    post(client, "/queues/resume", {"queue": "mail"})
    assert not any(queue.paused for queue in app.queues())
    post(client, "/limits/override", {"name": "exports", "size": "5"})
    assert "is set to 5" in text(post(client, "/limits/override", {"name": "exports", "size": "9", "seen": ""}))
    assert (app.limits()[0].size, size_state("5", None) in client.get("/limits").text) == ("5", True)
    post(client, "/limits/override", {"name": "exports", "clear": "1", "seen": size_state("5", None)})
    assert app.limits()[0].size == "1"
    assert '"everybody"' in text(post(client, "/schedules/run", {"task": "greet", "name": app.schedules()[0].name}))
    assert logged(caplog) == [("ada", action) for action in ("pause", "resume", "override", "override", "run")]


def test_invalid_actions_change_and_log_nothing(shop: Shop, client: Client, caplog: pytest.LogCaptureFixture) -> None:
    edit = {"action": "edit", "id": shop.queued[0].id}
    for path, data, message in (
        ("/jobs/change", edit, "Nothing to change"),
        ("/jobs/change", edit | {"new_priority": "high"}, "enter a whole number"),
        ("/jobs/change", edit | {"new_priority": "9" * 12}, "priority"),
        ("/queues/pause", {"queue": "mail", "seconds": "-1"}, "negative"),
        ("/queues/pause", {}, "Bad request"),
        ("/limits/override", {"name": "exports", "size": "10/m"}, "is a concurrency limit"),
        ("/schedules/run", {"task": "add", "name": "default"}, "schedule"),
    ):
        response = post(client, path, data)
        assert (response.status_code, message in text(response)) == (400, True), text(response)
    assert logged(caplog) == []


def test_a_message_is_shown_once(client: Client) -> None:
    assert "was not paused" in text(post(client, "/queues/resume", {"queue": "mail"}))
    assert "was not paused" not in text(client.get("/queues"))


def test_without_logging_actions_go_to_the_error_stream(client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(logging.getLogger("rota.dashboard"), "propagate", False)
    errors = io.StringIO()
    client.post("/queues/pause", data={"queue": "mail"}, headers=SAME_ORIGIN, errors_stream=errors)
    assert "user 'ada' at an unknown address: paused queue 'mail'\n" in errors.getvalue()


def test_a_number_that_finds_nothing_is_offered_as_the_end_of_an_id(memory: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.tasks.task.new_id", lambda: "0198c0de-0000-7000-8000-000012345678")
    job = memory.task(name="ship")(lambda: None).enqueue()
    client = client_of(memory)
    assert "No jobs to cancel" in text(client.get("/jobs/change?action=cancel&scope=all&q=12345678"))
    assert listed(follow(client, client.get("/jobs?q=ship+12345678"), "an id that ends in 12345678")) == [job.id]


@pytest.mark.parametrize("scope", ["", "?queue=default", "?task=charge", "?queue=default&task=charge"])
@pytest.mark.parametrize("button", ["Retry all", '<span class="wide">Delete</span>'])
def test_an_action_on_failures_returns_to_the_same_queue_and_task(client: Client, scope: str, button: str) -> None:
    page = submit(client, follow(client, client.get(f"/failures{scope}"), button))
    assert page.request.url == f"http://localhost/failures{scope}"


def test_a_confirmation_warns_that_a_halted_sequence_will_go_on(memory: Rota) -> None:
    post_entry = memory.task(name="post", retry=False)(lambda: 1 / 0).using(sequence="account", halt=True)
    first = post_entry.enqueue()
    second = post_entry.enqueue()
    client = client_of(memory)
    memory.drain()
    assert "1 job halted a sequence" in text(client.get("/jobs/change?action=delete&scope=all&state=failed"))
    assert "halted a sequence" not in text(client.get(f"/jobs/change?action=delete&id={second.id}"))
    assert "sequence" not in text(client.get(f"/jobs/change?action=retry&id={first.id}"))  # it keeps its position


def test_the_dialog_of_a_concurrency_limit_suggests_no_rate(client: Client) -> None:
    assert "Enter a number of concurrent jobs." in text(client.get("/limits"))


@pytest.mark.parametrize("key", ["", '"acme"'])
def test_the_form_of_an_override_sets_and_keeps_its_burst(shop: Shop, key: str) -> None:
    shop.app.task(name="sync", rate=Limit("60/m", key=lambda tenant: tenant, name="api"))(lambda tenant: None)
    client = client_of(shop.app)
    form = {"name": "api", "key": key, "size": "1/m"}
    assert "1/m with a burst of 3" in text(post(client, "/limits/override", form | {"burst": "3"}))
    page = client.get("/limits").text
    assert ('name="burst" value="3"' in page, size_state("1/m", 3, key or None) in page) == (True, True)
    assert "1/m with a burst of 3" in text(post(client, "/limits/override", form | {"seen": size_state("1/m", None)}))
    assert "enter a whole number" in text(post(client, "/limits/override", form | {"burst": "many"}))
    post(client, "/limits/override", form | {"burst": "", "seen": size_state("1/m", 3, key or None)})
    assert "with a burst" not in text(client.get("/limits"))


def test_the_size_of_one_key_of_a_limit_is_overridden_and_cleared(shop: Shop) -> None:
    shop.app.task(name="sync", rate=Limit("60/m", key=lambda tenant: tenant, name="api"))(lambda tenant: None)
    client = client_of(shop.app)
    form = {"name": "api", "key": "acme"}
    idle = text(client.get("/limits?name=api"))
    assert ("api 60/m per key" in idle, "Each key" in idle, "All jobs" in idle) == (True, True, False)
    assert "api 60/m per key" in (page := text(post(client, "/limits/override", form | {"size": "600/m"})))
    assert '"acme" Own size 600/m' in page
    assert post(client, "/limits/override", form | {"size": "5"}).status_code == 400
    assert "Own size" not in text(post(client, "/limits/override", form | {"size": ""}))
    assert "cleared the size of key \"acme\" of limit 'api'" in text(client.get("/audit"))


def test_one_key_of_a_limit_is_paused_and_resumed(shop: Shop) -> None:
    shop.app.task(name="sync", rate=Limit("60/m", key=lambda tenant: tenant, name="api"))(lambda tenant: None)
    client = client_of(shop.app)
    paused = post(client, "/limits/pause", {"name": "api", "key": "acme", "seconds": "300"})
    assert '"acme" Paused' in (page := text(paused))
    assert "by ada, resumes in" in page
    assert 'aria-label="Resume key &#34;acme&#34; of api"' in paused.text
    assert "Resumed key" in text(post(client, "/limits/resume", {"name": "api", "key": '"acme"'}))
    assert not any(each.pause for each in shop.app.limits())
    assert [each.action for each in shop.app.audit_log()[:2]] == ["resume", "pause"]
