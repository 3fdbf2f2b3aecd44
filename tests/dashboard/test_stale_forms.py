"""A form changes only what its page showed, and reports truly what it changed."""

from __future__ import annotations

import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import urljoin, urlsplit

import pytest
from msgspec.structs import replace

import rota.dashboard
from dashboard.shop import PAGES, SAME_ORIGIN, client_of, elements, fill, form_of, post, submit, text
from rota import Limit, current_job
from rota.admin import jobs as admin_jobs
from rota.dashboard import actions
from rota.dashboard.routes import ROUTES
from rota.dashboard.views import bulk, queues
from rota.errors import StoreUnavailable
from rota.model import SeriesRange, SeriesRow
from rota.stores.shared.series import FORM_LOCK
from rota.testing.contract.helpers import worker_row

ACTIONS = {rule.rule: rule.endpoint for rule in ROUTES.iter_rules() if "POST" in rule.methods}


def forms_of(response):
    """Return the path and the hidden fields of each form that posts."""
    found = []
    for tag, each in elements(response):
        if tag == "form":
            found.append((each.get("method"), urlsplit(urljoin(response.request.url, each["action"])).path, {}))
        elif each.get("type") == "hidden":
            found[-1][2][each["name"]] = each["value"]
    return [(path, fields) for method, path, fields in found if method == "post"]


def add_worker(app, **fields):
    app.store.join(row := replace(worker_row(), takes_requests=True, **fields))
    return row


def test_every_changing_route_refuses_a_stale_form(memory):
    shop = fill(memory)
    client = client_of(memory)
    flow = memory.task(name="flow", queue="flows")(lambda: current_job().receive("approval", bool)).enqueue()
    memory.drain(["flows"])
    add_worker(memory)
    add_worker(memory, quiet=True)
    paths = [*PAGES, "/?task=greet", "/schedules/show?task=greet&name=default", f"/jobs/{flow.id}"]
    paths += [f"/jobs/{form}?id={flow.id}&step=approval&name=approval" for form in ("signal", "post", "from-step")]
    paths += [f"/jobs/arguments?id={shop.failed[0].id}", f"/jobs/change?action=delete&id={flow.id}"]
    memory.tasks["add"].save_schedule("@daily", 1, 2)
    paths += ["/schedules/show?task=add&name=default", "/schedules/edit?task=add&name=default"]
    forms = [form for path in paths for form in forms_of(client.get(path))]
    for path, fields in forms:  # so that there is a pause to resume, and one to replace
        if path.endswith("/pause"):
            post(client, path, fields)
    forms += [form for path in paths for form in forms_of(client.get(path))]
    before = memory.audit_log()

    replies = {}
    for path, fields in forms:
        assert "seen" in fields, path
        reply = client.post(path, data={"action": "retry"} | fields | {"seen": "older"}, headers=SAME_ORIGIN)
        replies[path] = (reply.status_code, "your page was out of date" in text(reply))
        assert replies[path] == (409, True), (path, fields)
    assert memory.audit_log() == before
    stateless = {"/jobs/count", "/jobs/new", "/jobs/stack"}
    assert set(ACTIONS) - set(replies) == stateless == {path for path in ACTIONS if not ACTIONS[path].read}


def test_every_form_in_a_template_carries_its_state():
    templates = Path(rota.dashboard.__file__).with_name("templates")
    lacking = {
        path.name
        for path in templates.iterdir()
        for form in re.findall(r'<form[^>]*method="post".*?</form>', path.read_text("utf-8"), re.DOTALL)
        if not re.search(r"\b(seen|seen_steps|target)\(", form)
    }
    # The form in parts.html only continues a count. The others pass on the fields of a form that was sent.
    assert lacking == {"error.html", "parts.html", "progress.html"}


@pytest.mark.all_stores
def test_of_two_forms_that_are_sent_at_once_one_is_refused(app, monkeypatch):
    pause, tries, second = queues.admin.pause, [], []

    def pause_while_another_form_waits(*args):
        if not second:
            second.append(pool.submit(send, "60"))
            while not tries and not second[0].done():
                sleep(0.001)
        pause(*args)

    def send(seconds):
        return post(client_of(app), "/queues/pause", {"queue": "mail", "seconds": seconds, "seen": ""}).status_code

    sleep = actions.time.sleep
    monkeypatch.setattr(actions, "time", type("Time", (), {"sleep": lambda seconds: (tries.append(1), sleep(seconds))}))
    monkeypatch.setattr(queues.admin, "pause", pause_while_another_form_waits)
    with ThreadPoolExecutor() as pool:
        assert (send(""), second[0].result()) == (200, 409)
    assert [each.until for each in app.store.pauses()] == [None]
    assert app.store.read_series([SeriesRange(FORM_LOCK)])[1] == []


def test_the_lock_of_a_dashboard_that_died_is_taken_over(memory, monkeypatch):
    monkeypatch.setattr(actions, "_LOCK_SECONDS", 0.05)
    memory.store.put_series(SeriesRow(FORM_LOCK, 0, "dead"))
    assert "Paused queue" in text(post(client_of(memory), "/queues/pause", {"queue": "mail", "seen": ""}))


def test_a_typed_key_needs_no_confirmation_unless_it_has_changed(memory):
    memory.task(name="send", concurrency=Limit(2, name="mail", key=lambda to: to))(lambda to: None)
    memory.set_limit("mail", 3, key="acme")
    client = client_of(memory)
    [form, *_] = [fields for path, fields in forms_of(client.get("/limits")) if path == "/limits/override"]
    assert post(client, "/limits/override", form | {"key": "acme", "size": "4"}).status_code == 200
    assert "is set to 4" in text(post(client, "/limits/override", form | {"key": "acme", "size": "5"}))


def test_a_signal_does_not_approve_arguments_that_were_replaced(memory):
    pay = memory.task(name="pay")(lambda amount: None).using(key="order", replace=True)
    client = client_of(memory)
    form = form_of(client.get(f"/jobs/signal?id={pay.enqueue(100).id}&name=approval"))
    pay.enqueue(900)
    assert "amount=900" in text(post(client, "/jobs/signal", form | {"value": "true"})).partition("Nothing was changed")[2]


def test_an_old_edit_does_not_replace_a_new_run_time(memory):
    job = memory.task(name="greet")(lambda: None).using(delay="1h").enqueue()
    client = client_of(memory)
    page = client.get(f"/jobs/change?action=edit&id={job.id}")
    submit(client, page, new_run_at="2099-01-01T09:00")
    assert submit(client, page, new_run_at="2098-01-01T09:00").status_code == 409


def test_a_job_that_has_had_an_attempt_is_cancelled_without_a_further_click(memory):
    job = memory.task(name="flaky", retry=60)(lambda: 1 / 0).enqueue()
    client = client_of(memory)
    page = client.get(f"/jobs/{job.id}")
    memory.drain()
    assert "Cancelled 1 job." in text(submit(client, page, action="cancel"))


def test_a_pause_and_its_audit_record_name_one_author(memory):
    post(client_of(memory, "operator"), "/queues/pause", {"queue": "mail"})
    assert memory.store.pauses()[0].by == memory.audit_log()[0].user


def test_a_request_or_an_edit_that_changes_nothing_is_not_reported_or_audited_as_a_change(memory):
    client = client_of(memory)
    job = memory.send("greet")
    worker = add_worker(memory, name="old", queues=[])
    assert "worker old is already stopping" in text(post(client, "/workers/quiet", {"worker": worker.id}))
    page = client.get(f"/jobs/change?action=edit&id={job.id}")
    assert "these are the current values" in text(submit(client, page, new_queue="default", new_priority="0"))
    assert memory.audit_log() == []


def test_a_change_that_is_sent_again_after_an_outage_counts_the_jobs_before_it(memory, monkeypatch):
    memory.task(name="tick")(lambda: None).enqueue_many([()] * 700)
    client = client_of(memory)
    change = admin_jobs.change

    def fail(*args, **options):
        monkeypatch.setattr(admin_jobs, "change", change)
        raise StoreUnavailable("the connection was lost")

    monkeypatch.setattr(bulk, "STEP_SECONDS", 60)
    monkeypatch.setattr(admin_jobs, "change", lambda *a, **k: (change(*a, **k), setattr(admin_jobs, "change", fail))[0])
    outage = submit(client, client.get("/jobs/change?action=cancel&scope=all"))
    assert (outage.status_code, "Cancelled 500 jobs before this error" in text(outage)) == (503, True)
    assert "Cancelled 700 jobs." in text(post(client, "/jobs/change", form_of(outage)))


def test_a_retry_names_the_cause_of_each_job_that_it_left(memory):
    task = memory.task(name="sync")(lambda: None)
    client = client_of(memory)
    blocked = task.using(key="one").enqueue()
    gone = task.enqueue()
    blocked.cancel(), gone.cancel()
    page = client.get("/jobs/change", query_string={"action": "retry", "id": [blocked.id, gone.id]})
    task.using(key="one").enqueue()
    gone.delete()
    causes = "1 job not retried: an unfinished job has the same unique key. 1 job had changed state or no longer existed."
    assert f"Retried 0 of 2 jobs. {causes}" in text(submit(client, page))


def test_a_refused_override_keeps_a_colleagues_value_in_the_field_that_was_left_alone(memory):
    memory.task(name="call", rate=Limit("5/s", name="api"))(lambda: None)
    client = client_of(memory)
    [fields] = [each for path, each in forms_of(client.get("/limits")) if path == "/limits/override"]
    memory.set_limit("api", "1/m")
    refused = post(client, "/limits/override", fields | {"size": "5/s", "burst": "3"})
    shown = {each["name"]: each["value"] for tag, each in elements(refused) if tag == "input" and "value" in each}
    assert (shown["size"], shown["burst"]) == ("1/m", "3")


def test_a_refused_override_does_not_restore_a_size_that_a_colleague_has_cleared(memory):
    memory.task(name="call", rate=Limit("5/s", name="api"))(lambda: None)
    memory.set_limit("api", "1/m")
    client = client_of(memory)
    [fields] = [each for path, each in forms_of(client.get("/limits")) if path == "/limits/override" and "clear" not in each]
    memory.set_limit("api", None)
    refused = post(client, "/limits/override", fields | {"size": "1/m", "burst": "3"})
    shown = {each["name"]: each["value"] for tag, each in elements(refused) if tag == "input" and "value" in each}
    assert (shown["size"], shown["burst"]) == ("5/s", "3")
