"""The forms that enqueue a job, edit a failed job's arguments, and pause a task."""

from __future__ import annotations

import json
import logging
from dataclasses import dataclass
from decimal import Decimal
from typing import Any

import pytest
from werkzeug.test import Client, TestResponse

from dashboard.shop import client_of, form_of, post, text
from rota import Cron, Job, Limit, Rota, current_job
from support.app_helpers import states

pytestmark = pytest.mark.slow


def edit(client: Client, job: Job[Any], steps: str = "", **texts: str) -> TestResponse:
    form = form_of(client.get(f"/jobs/arguments?id={job.id}")) | {f"arg-{name}": value for name, value in texts.items()}
    return post(client, "/jobs/arguments", form | {"steps": steps})


def failed(app: Rota, *args: Any, **kwargs: Any) -> Job[Any]:
    """Return a failed job of a task that takes anything."""
    if "anything" not in app.tasks:
        app.task(name="anything", retry=False)(lambda *args, **kwargs: 1 / 0)
    job = app.send("anything", *args, **kwargs)
    app.drain()
    return job


def test_a_job_is_enqueued_from_its_signature(memory: Rota, caplog: pytest.LogCaptureFixture) -> None:
    calls = []

    @memory.task(name="refund")
    def refund(order: int, zip: str, amount: Decimal, *tags: str, notify: bool = False, password: str = "default1") -> None:
        calls.append((order, zip, amount, tags, notify, password))

    caplog.set_level(logging.INFO, "rota.dashboard")
    client = client_of(memory)
    page = client.get("/jobs/new?task=refund")
    assert ("notify bool, default False" in text(page), "default1" in page.text) == (True, False)
    form = form_of(page) | {
        "arg-order": "seven",
        "arg-zip": "10115",
        "arg-amount": "19.90",
        "arg-tags": '["a"]',
        "arg-notify": "True",
    }
    refused = post(client, "/jobs/new", form)
    assert (refused.status_code, form_of(refused), "order: 'seven' is not a number" in text(refused)) == (400, form, True)
    assert "Enqueued refund." in text(
        post(client, "/jobs/new", form | {"arg-order": "7", "arg-password": "hunter2", "key": "k"})
    )
    assert "Nothing was enqueued" in text(post(client, "/jobs/new", form | {"arg-order": "8", "key": "k"}))
    assert ("user 'ada'" in caplog.text, "hunter2" in caplog.text) == (True, False)
    memory.drain()
    assert repr(calls) == repr([(7, "10115", Decimal("19.90"), ("a",), True, "hunter2")])


@pytest.mark.parametrize(
    ("path", "form"), [("/jobs/new", {"arg-body": "new"}), ("/schedules/run", {"name": "nightly"})], ids=["enqueue", "run now"]
)
def test_replacing_a_debounced_job_is_reported_and_audited(memory: Rota, path: str, form: dict[str, str]) -> None:
    @memory.task(name="index", key=lambda doc: str(doc), replace=True, delay="1h")
    def index(body: str, doc: int = 1) -> None: ...

    index.save_schedule(Cron("@daily", name="nightly"), "new")
    job = index.enqueue("old")
    assert "Replaced the arguments" in text(post(client_of(memory), path, form | {"task": "index"}))
    assert "new" in job.refresh().row.args
    assert ["replaced" in each.description for each in memory.audit_log(job=job.id)] == [True]


def test_a_failed_job_is_retried_with_other_arguments_and_its_secrets(app: Rota) -> None:
    calls = []

    @app.task(name="mail", retry=False, concurrency=Limit(1, key=lambda to: to.split("@")[-1]))
    def mail(to: str, copies: int, token: str, server: dict[str, Any]) -> None:
        calls.append((to.split("@")[1], copies, token, server))

    job = mail.using(key="k", sequence="s").enqueue("ada", 1, "secret1", {"host": "a", "password": "secret2"})
    follower = app.task(name="ship")(lambda: None).using(after=job).enqueue()
    app.drain()
    client = client_of(app)
    refused = edit(client, job, copies="many")
    assert (refused.status_code, form_of(refused)["arg-copies"], states(job)) == (400, "many", ["failed"])
    done = edit(client, job, to="ada@example.org", server='{"host": "b", "password": "[redacted]"}')
    assert "retried the job with 1 follower" in text(done)
    assert not any("secret1" in page.text or "secret2" in page.text for page in (refused, done))
    app.drain()
    assert calls == [("example.org", 1, "secret1", {"host": "b", "password": "secret2"})]
    assert states(job, follower) == ["succeeded", "succeeded"]


def test_an_unchanged_form_changes_no_argument(memory: Rota) -> None:
    job = failed(memory, "42", 42, "", " a\nb ", "null", None, 0.1, big=2**70, odd="\u202e<b>")
    before = job.refresh().row.args
    assert "with the same arguments" in text(edit(client_of(memory), job))
    assert job.refresh().row.args == before


def test_a_secret_follows_its_item_and_is_never_revealed_or_overwritten(memory: Rota) -> None:
    one, two = ({"user": user, "password": "[redacted]"} for user in "ab")
    job = failed(memory, logins=[{"user": "a", "password": "1"}, {"user": "b", "password": "2"}], headers=[["Cookie", "c"]])
    client = client_of(memory)
    for texts, message in (
        ({"headers": '[["Accept", "[redacted]"]]'}, "would reveal a secret"),
        ({"headers": '{"Cookie": "[redacted]"}'}, "stands for no stored secret"),
        ({"logins": json.dumps([one, two, two | {"user": "c"}])}, "stands for no stored secret"),
    ):
        assert message in text(edit(client, job, **texts))
    edit(client, job, logins=json.dumps([two]))
    assert json.loads(job.refresh().row.args)["logins"] == [{"user": "b", "password": "2"}]


def test_a_refused_retry_leaves_the_arguments_alone(memory: Rota) -> None:
    task = memory.task(name="divide", retry=False)(lambda by: 1 / by).using(key="k")
    job = task.enqueue(0)
    memory.drain()
    task.enqueue(1)
    assert "an unfinished job has its unique key" in text(edit(client_of(memory), job, by="2"))
    assert (job.refresh().row.args, states(job)) == ('{"by":0}', ["failed"])


@dataclass
class Address:
    floor: int = 0


def test_an_unknown_field_is_refused_only_in_a_typed_argument(memory: Rota) -> None:
    @memory.task(name="ship")
    def ship(to: Address, copies: int = 1) -> None: ...

    job = cancelled(memory.send("ship", {"gone": 1}))
    client = client_of(memory)
    assert "has no field 'flor'" in text(post(client, "/jobs/new", {"task": "ship", "arg-to": '{"flor": 3}'}))
    assert "has no field 'flor'" in text(edit(client, job, to='{"flor": 3}'))
    assert "retried the job" in text(edit(client, job, copies="2"))


def billing(app: Rota, **options: Any) -> Any:
    @app.task(name="bill", key=lambda order: f"order:{order}", fair=lambda tenant: tenant, **options)
    def bill(tenant: str, order: int, note: str = "") -> None: ...

    return bill


def cancelled(job: Job[Any]) -> Job[Any]:
    job.cancel()
    return job.refresh()


def test_computed_keys_follow_the_arguments_and_given_keys_stay(memory: Rota) -> None:
    bill = billing(memory)
    client = client_of(memory)
    for options, order, keys in (
        ({"metadata": {"tenant": "only a tag"}}, "8", ("order:8", "globex")),
        ({"key": "mine", "fair": "vip"}, "9", ("mine", "vip")),
        ({"key": False}, "9", (None, "globex")),
        ({}, "8", ("order:7", "acme")),  # the first job has that key by now
    ):
        job = cancelled(bill.using(**options).enqueue("acme", 7))
        edit(client, job, tenant="globex", order=order)
        assert (job.refresh().row.key, job.row.fair) == keys


def test_a_stored_lasting_key_refuses_an_edit_after_a_deploy_has_removed_key_until(memory: Rota) -> None:
    job = cancelled(memory.named("bill").using(key="order:7", key_until="1h").enqueue(tenant="acme", order=7))
    billing(memory)
    assert "enqueue a new job instead" in text(edit(client_of(memory), job, order="8"))
    assert job.refresh().row.key == "order:7"


@pytest.mark.parametrize("options", [{"key_until": "1h"}, {"replace": True}])
def test_a_lasting_or_debounced_key_refuses_only_an_edit_that_changes_it(memory: Rota, options: dict[str, Any]) -> None:
    job = cancelled(billing(memory, **options).enqueue("acme", 7))
    client = client_of(memory)
    assert "enqueue a new job instead" in text(edit(client, job, order="8"))
    assert "retried the job" in text(edit(client, job, note="again"))


def test_a_key_is_not_left_behind_without_the_code_or_with_unreadable_arguments(memory: Rota) -> None:
    job = cancelled(memory.named("bill").using(key="order:x").enqueue("acme", "x"))
    client = client_of(memory)
    assert "needs the task's code" in text(edit(client, job, **{"2": "8"}))
    billing(memory)
    assert "no longer fit the task" in text(edit(client, job, order="8"))


def test_a_stale_form_does_not_undo_another_edit(memory: Rota) -> None:
    job = cancelled(billing(memory).enqueue("acme", 7))
    client = client_of(memory)
    form = form_of(client.get(f"/jobs/arguments?id={job.id}"))
    edit(client, job, order="8")
    job.cancel()
    refused = post(client, "/jobs/arguments", form | {"arg-note": "late"})
    assert (refused.status_code, job.refresh().status) == (409, "cancelled")
    assert (form_of(refused)["arg-order"], form_of(refused)["arg-note"]) == ("8", "late")
    assert "Saved the arguments" in text(post(client, "/jobs/arguments", form_of(refused)))


@pytest.mark.parametrize(("steps", "result"), [("drop", 22), ("keep", 2)])
def test_saved_steps_need_a_decision(memory: Rota, steps: str, result: int) -> None:
    @memory.task(name="flow", retry=False, keep_result=True)
    def flow(number: int) -> int:
        return current_job().step("tens", lambda: 10 * number) + number * number // number

    job = flow.enqueue(0)
    client = client_of(memory)
    memory.drain()
    assert "choose to start over or to keep them" in text(edit(client, job, number="2"))
    edit(client, job, steps, number="2")
    memory.drain()
    assert job.refresh().result() == result


def test_an_argument_that_is_another_jobs_output_cannot_be_edited(memory: Rota) -> None:
    parent = memory.task(name="six", keep_result=True)(lambda: 6).enqueue()
    job = memory.task(name="divide", retry=False, keep_result=True)(lambda value, by: value / by).enqueue(parent.output, 0)
    memory.drain()
    client = client_of(memory)
    assert "cannot be changed" in text(edit(client, job, value="1"))
    edit(client, job, by="2")
    memory.drain()
    assert job.refresh().result() == 3


def test_a_celery_message_is_not_edited(memory: Rota) -> None:
    job = failed(memory, id="1", args=[1], kwargs={}, secret_envelope="{}")
    client = client_of(memory)
    assert "Edit and retry" not in text(client.get(f"/jobs/{job.id}"))
    assert "send the task again" in text(post(client, "/jobs/arguments", {"id": job.id, "arg-args": "[2]"}))


def test_a_task_is_paused_and_resumed_from_its_page(memory: Rota) -> None:
    client = client_of(memory)
    assert "by ada. Its jobs wait." in text(post(client, "/tasks/pause", {"task": "charge"}))
    assert ("charge Paused" in text(client.get("/tasks")), "charge" in text(client.get("/queues"))) == (True, False)
    post(client, "/tasks/resume", {"task": "charge"})
    assert memory.paused_tasks() == {}


def test_viewers_cannot_enqueue_edit_arguments_or_pause_tasks(memory: Rota) -> None:
    job = failed(memory)
    viewer = client_of(memory, "viewer")
    form = {"task": "anything", "id": job.id}
    for path in ("/jobs/new", "/jobs/arguments", "/tasks/pause", "/tasks/resume"):
        assert post(viewer, path, form).status_code == 403
        assert viewer.get(path, query_string=form).status_code in (403, 405)


def test_a_huge_argument_does_not_prevent_the_edit_of_another(memory: Rota) -> None:
    job = failed(memory, text="é" * 200_000, copies=0)
    assert "retried the job" in text(edit(client_of(memory), job, copies="1"))
    assert json.loads(job.refresh().row.args) == {"text": "é" * 200_000, "copies": 1}


def test_digits_are_text_for_every_kind_of_text_parameter(memory: Rota) -> None:
    @memory.task(name="label", retry=False, keep_result=True)
    def label(zip: str, /, *lines: str, **extra: str) -> list[str]:
        return [str(int(zip)), *lines, *extra.values()]

    client = client_of(memory)
    job = label.enqueue("none", "a", floor="b")
    memory.drain()
    assert "retried the job" in text(edit(client, job, zip="10115", floor="3", **{"2": "7"}))
    assert "Enqueued label." in text(post(client, "/jobs/new", {"task": "label", "arg-zip": "10117"}))
    memory.drain()
    assert [each.result() for each in memory.jobs()] == [["10117"], ["10115", "7", "3"]]


def test_an_edited_follower_of_a_failed_job_is_reported_as_still_cancelled(app: Rota) -> None:
    parent = failed(app)
    follower = app.tasks["anything"].using(after=parent).enqueue(note="a")
    app.drain()
    report = text(edit(client_of(app), follower, note="b"))
    assert f"Retry the cause too: `rota jobs retry {parent.id} --followers`" in report
    last = app.tasks["anything"].using(after=follower).enqueue()
    app.drain()
    assert f"`rota jobs retry {parent.id} --followers`" in text(edit(client_of(app), follower, note="c"))
    assert states(follower, last) == ["cancelled", "cancelled"]


def test_a_field_for_bytes_names_its_encoding(memory: Rota) -> None:
    @memory.task(name="upload")
    def upload(body: bytes, extra: bytes | None = None) -> None: ...

    page = text(client_of(memory).get("/jobs/new?task=upload"))
    assert "body bytes (base64) extra bytes (base64) | None, default None" in page


def test_text_that_is_refused_as_json_stays_text(memory: Rota) -> None:
    body, calls = '{"a":1,"a":2}', []

    @memory.task(name="hook", retry=False)
    def hook(body: str) -> None:
        calls.append(body)
        raise ValueError

    client = client_of(memory)
    post(client, "/jobs/new", {"task": "hook", "arg-body": body})
    job = failed(memory, body=body)
    assert calls == [body]
    assert client.get(f"/jobs/{job.id}").status_code == 200
    edit(client, job)
    assert (job.refresh().status, json.loads(job.row.args)["body"]) == ("queued", body)
