"""Finding, summing and changing the jobs that wait for a signal, and a tenant's jobs, in the dashboard and with `rota jobs`."""

from __future__ import annotations

import json
from datetime import UTC, datetime, timedelta

import pytest
from click.testing import CliRunner

from dashboard.shop import client_of, elements, follow, listed, post, submit, text
from rota import Rota, current_job
from rota.admin.messages.signal_waits import read_waits
from rota.cli.group import rota
from rota.errors import ConfigError
from support.app_helpers import states
from support.stores import kinds, ready_url


@pytest.fixture(params=kinds("sqlite", "postgres", "redis"))
def store_url(request, tmp_path):
    """A store that a command can open too."""
    with ready_url(request.param, request, tmp_path) as url:
        yield url


@pytest.fixture
def office(store_url, clock):
    with Rota(store_url, clock=clock) as app:

        @app.task(name="ask")
        def ask(name: str) -> None:
            current_job().receive(name, object)
            current_job().sleep("rest", "9d")

        yield app


def waiting(app, clock, *names):
    """Return a job for each signal. Each has waited an hour longer than the next."""
    jobs = []
    for name in names:
        jobs.append(app.send("ask", name))
        app.drain()
        clock.forward(3600)
    return jobs


def run(app, *args, status=0):
    result = CliRunner().invoke(rota, ["--url", app.url, "jobs", *args])
    assert result.exit_code == status, result.output
    return result.output


@pytest.mark.parametrize("most", [10, 1], ids=["one read", "cut off"])
def test_a_signal_lists_and_changes_exactly_its_jobs(office, clock, monkeypatch, most):
    monkeypatch.setattr("rota.admin.messages.signal_waits.MAX_WAITS", most)
    reply, first, answered, second = waiting(office, clock, "<b>reply", "approval", "approval", "approval")
    answered.signal("approval", 1)
    later = office.tasks["ask"].using(delay="9d").enqueue("approval")
    office.drain()
    client = client_of(office)
    tab = client.get("/jobs?state=awaiting-signal")
    assert listed(tab) == [second.id, first.id, reply.id]
    assert f"Awaiting signal {'3' if most > 1 else '1+'} " in text(tab)
    assert ("More jobs may wait" in text(tab), "<b>reply" in tab.text) == (most == 1, False)
    assert [wait.job for wait in office.signal_waits(signal="approval", limit=1)] == [first.id]
    assert [job["id"] for job in json.loads(run(office, "--signal", "approval", "--json"))["jobs"]] == [second.id, first.id]
    groups = json.loads(run(office, "signals", "--json"))["signals"]
    assert [(each["signal"], each["jobs"], each["oldest"]["id"]) for each in groups] == [
        ("<b>reply", 1, reply.id),
        ("approval", 2, first.id),
    ]
    assert "would retry 3 jobs" in run(office, "retry", "--awaiting-signal", "--dry-run")
    assert "only pages a listing" in run(office, "--limit", "1", "cancel", "--signal", "approval", "--yes", status=2)
    run(office, "cancel", "--signal", "", "--yes", status=2)
    submit(client, follow(client, client.get("/jobs?signal=approval"), "Cancel all"))
    assert states(reply, first, second) == ["scheduled", "cancelled", "cancelled"]
    assert "cancelled 1 of 1" in run(office, "--awaiting-signal", "cancel", "--yes")
    assert states(reply, answered, later) == ["cancelled", "scheduled", "scheduled"]


def test_a_job_that_gets_its_signal_during_the_prompt_is_spared(office, clock, monkeypatch):
    clock.now = datetime.now(UTC) - timedelta(days=1)  # the command has the store's time
    answered, forgotten = waiting(office, clock, "approval", "approval")
    monkeypatch.setattr("rota.cli.commands.jobs.bulk.confirm", lambda _: (answered.signal("approval", 1), office.drain()))
    assert "cancelled 1 of 2" in run(office, "cancel", "--signal", "approval")
    assert states(answered, forgotten) == ["scheduled", "cancelled"]


def test_a_summary_has_few_names(office, clock, monkeypatch):
    monkeypatch.setattr("rota.admin.messages.signal_waits.MAX_NAMES", 1)
    waiting(office, clock, "reply 1", "ok", "ok", "reply 2", "reply 3")

    def groups():
        return [(each.signal, each.jobs, each.oldest.signal) for each in read_waits(office.store).summary().groups]

    assert groups() == [(None, 3, "reply 1"), ("ok", 2, "ok")]
    assert "Other signals, such as reply 1 ask 3 5 h" in text(client_of(office).get("/jobs?state=awaiting-signal"))
    with pytest.raises(ConfigError, match="limit=0"):
        office.signal_waits(limit=0)


@pytest.mark.all_stores
def test_waits_are_found_behind_many_scheduled_jobs(office, clock, monkeypatch):
    monkeypatch.setattr("rota.stores.redis.messages.store._MAX_EXAMINED", 2)
    monkeypatch.setattr("rota.stores.redis.messages.store.MAX_PER_SCRIPT", 2)
    monkeypatch.setattr("rota.admin.messages.signal_waits.MAX_WAITS", 2)
    timed = office.task(name="timed")(lambda: current_job().receive("late", object, timeout="9d")).enqueue()
    office.drain()
    clock.forward(1)
    [forever] = waiting(office, clock, "approval")
    office.tasks["ask"].using(delay="1d").enqueue_many([("x",)] * 9)
    read = read_waits(office.store)
    is_bounded = "redis" in type(office.store).__module__
    assert ([wait.job for wait in read.waits], read.cut_off) == ([timed.id, forever.id], is_bounded)
    assert [wait.job for wait in office.signal_waits(limit=1)] == [timed.id]
    assert listed(client_of(office).get("/jobs?signal=late")) == [timed.id]


def test_a_fairness_key_links_to_its_jobs_unless_it_is_redacted(app):
    task = app.task(name="report", fair=lambda tenant: tenant)(lambda tenant: None)
    ours, _ = task.enqueue("a&b <i>"), task.enqueue("a&b")
    client = client_of(app)
    assert listed(follow(client, client.get(f"/jobs/{ours.id}"), "a&amp;b &lt;i&gt;")) == [ours.id]
    assert [job["id"] for job in json.loads(run(app, "--fair", "a&b <i>", "--json"))["jobs"]] == [ours.id]
    hiding = client_of(app, redact=["tenant"])
    assert "fair=" not in hiding.get(f"/jobs/{ours.id}").text
    assert listed(hiding.get("/jobs", query_string={"fair": "a&b"})) == []
    assert "cancelled 1 of 1" in run(app, "cancel", "--fair", "a&b", "--yes")
    assert "a&b" not in app.audit_log()[0].description


def test_the_overview_and_the_metrics_count_the_waits(memory) -> None:
    memory.task(name="order")(lambda: current_job().receive("approval")).enqueue_many([()] * 2)
    memory.drain()
    client = client_of(memory)
    assert "2 awaiting a signal" in text(client.get("/"))
    assert 'rota_signal_waiting_jobs{signal="approval",task="order"} 2.0' in client.get("/metrics").text


def test_a_message_is_posted_once_and_one_that_is_never_read_is_shown(office):
    job = office.task(lambda: current_job().receive_next("turn", str), name="chat").enqueue()
    office.drain()
    client = client_of(office)
    assert [(wait.signal, wait.is_message) for wait in office.signal_waits(signal="turn")] == [("turn", True)]
    for page in (f"/jobs/{job.id}", "/jobs?signal=turn"):
        assert f"jobs/post?id={job.id}&amp;name=turn" in client.get(page).text
    form = client.get(f"/jobs/post?id={job.id}&name=turn")
    assert "Expects str" in text(form)
    fields = {each["name"]: each.get("value", "") for tag, each in elements(form) if tag == "input"}
    assert "does not fit" in text(post(client, "/jobs/post", fields | {"value": "7"}))
    for value in ('"hello"', '"hello"'):
        post(client, "/jobs/post", fields | {"value": value})
    job.post("turn", "<b>late</b>")
    office.drain()
    page = client.get(f"/jobs/{job.id}")
    assert (job.refresh().status, "<b>late" in page.text) == ("succeeded", False)
    assert "Messages that it never read Name Value turn" in text(page)
    assert [link.result for link in office.store.unread_messages(job.id, 9)] == ['"<b>late</b>"']


def test_a_job_in_wait_any_is_listed_under_each_name_and_takes_either_kind(office):
    job = office.task(lambda: current_job().wait_any("<b>item", "checkout"), name="shop").enqueue()
    office.drain()
    client = client_of(office)
    for page in (f"/jobs/{job.id}", "/jobs?signal=checkout", "/workflows"):
        response = client.get(page)
        assert (job.id in response.text, "checkout" in response.text, "<b>item" in response.text) == (True, True, False)
    assert "The first signal or message of these: <b>item" in text(client.get(f"/jobs/{job.id}"))
    assert job.id[-8:] in run(office, "--signal", "checkout")
    assert json.loads(run(office, "explain", job.id, "--json"))["any_of"] == ["<b>item", "checkout"]
    assert "signal or message awaited" in run(office, "show", job.id)
    assert "did you mean 'checkout'" in run(office, "post", job.id, "chekout", "1", "--force")
    assert "does not wait" not in run(office, "signal", job.id, "checkout", "1")
    office.drain()
    assert 'Arrived first "checkout"' in text(client.get(f"/jobs/{job.id}"))
