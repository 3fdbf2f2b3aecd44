"""A signal or message is checked by its wait's own type in every interface, if the process has the app's code."""

import json
import sys
from contextvars import ContextVar, copy_context
from dataclasses import dataclass
from typing import Annotated, Literal

import pydantic
import pytest
from starlette.testclient import TestClient

from cli.conftest import Call
from dashboard.shop import client_of, post, text
from rota import Rota, current_job
from rota.admin.messages.signal_checks import check_signal
from rota.codec.type_references import loaded_type
from rota.http import Api, Grant
from rota.worker import Worker

pytestmark = pytest.mark.slow

TOKEN = "hunter2hunter2"


@dataclass
class Refund:
    cents: int

    def __post_init__(self):
        if self.cents < 0:
            raise ValueError(f"a refund is positive, says {TOKEN}")


@dataclass
class Stamped:
    def __post_init__(self):
        self.job = current_job().id


tenant = ContextVar("tenant", default="nobody")


@dataclass
class Approval:
    by: str

    def __post_init__(self):
        if self.by != tenant.get():
            raise ValueError("another tenant's")


def waiting(app, kind, route="signal"):
    receive = "receive" if route == "signal" else "receive_next"
    job = app.task(name="ask")(lambda token: getattr(current_job(), receive)("reply", kind)).enqueue(TOKEN)
    app.drain()
    return job


@pytest.mark.parametrize(
    ("kind", "wrong", "right"),
    [
        (Refund, {"cents": -1}, {"cents": 1}),
        (list[Refund] | None, [{"cents": -1}], None),
        (Literal["no"] | Annotated[Refund, "in cents"], {"cents": -1}, "no"),
        (pydantic.HttpUrl, "nowhere", "https://example.org/"),
    ],
)
def test_a_value_that_only_the_type_refuses_is_a_mismatch(memory, kind, wrong, right):
    job = waiting(memory, kind)
    checks = [
        check_signal(memory.store, job.id, "reply", value).by_own_type(memory, job.refresh().row, value)
        for value in map(json.dumps, (wrong, right))
    ]
    assert [(bool(check.mismatch), check.unchecked) for check in checks] == [(True, None), (False, None)]


@pytest.mark.parametrize("owner", ["acme", "nobody"])
def test_a_validator_sees_the_jobs_context_variables_and_not_the_senders(owner):
    enqueuer, sender = copy_context(), copy_context()
    if owner != "nobody":
        enqueuer.run(tenant.set, owner)
    sender.run(tenant.set, "ops")
    with Rota("memory://", context=[tenant]) as app:
        job = enqueuer.run(waiting, app, Approval).refresh()
        values = [json.dumps({"by": by}) for by in (owner, "ops")]
        checks = [sender.run(check_signal(app.store, job.id, "reply", each).by_own_type, app, job.row, each) for each in values]
    assert ([bool(check.mismatch) for check in checks], sender[tenant]) == ([False, True], "ops")


@pytest.mark.parametrize("route", ["signal", "post"])
def test_every_interface_refuses_it_without_showing_the_jobs_secret(app, route, monkeypatch):
    job, value = waiting(app, Refund, route), '{"cents": -1}'
    path = "signal" if route == "signal" else "message"
    page = post(client_of(app), f"/jobs/{route}", {"id": job.id, "name": "reply", "value": value})
    with TestClient(Api(app, authorize=lambda _: Grant("ada"))) as api:
        response = api.post(f"/v1/jobs/{job.id}/{path}s/reply", json=json.loads(value))
    monkeypatch.setattr(sys.modules[__name__], "shop", app, raising=False)
    command = Call().result("jobs", route, job.id, "reply", value, "--app", f"{__name__}:shop")
    assert (page.status_code, response.status_code, command.exit_code) == (400, 422, 1)
    assert all("a refund is positive, says [redacted]" in each for each in (text(page), response.text, command.stderr))


@pytest.mark.parametrize(
    ("kind", "value", "has_code", "is_noted"),
    [
        (Refund, '{"cents": -1}', False, True),
        (Annotated[int, pydantic.AfterValidator(abs)], "1", True, True),
        (Stamped, "{}", True, True),
        (dict[str, int], "{}", False, False),
    ],
)
def test_the_dashboard_says_what_it_has_not_checked(app, store_url, kind, value, has_code, is_noted):
    job = waiting(app, kind)
    with Rota(store_url) as bare:
        form = {"id": job.id, "name": "reply", "value": value}
        page = text(post(client_of(app if has_code else bare), "/jobs/signal", form))
    assert ("Sent the signal" in page, "Only the form of the value was checked" in page) == (True, is_noted)


def test_a_stored_name_imports_nothing():
    assert (loaded_type("this:s"), "this" in sys.modules) == (None, False)


def test_saving_a_schedule_without_the_code_says_that_its_arguments_are_unchecked(app, store_url):
    app.task(name="poll")(lambda feed: None).save_schedule("@daily", 1)
    Worker(app, burst=True).run()  # declares the task in the store
    with Rota(store_url) as bare:
        forms = [{"task": "poll", "name": "default", "when": "@daily", "args": f"[{n}]"} for n in (2, 3)]
        pages = [text(post(client_of(each), "/schedules/edit", form)) for each, form in zip((app, bare), forms, strict=True)]
    assert [("Edited" in page, "were not checked" in page) for page in pages] == [(True, False), (True, True)], pages
    command = Call().result("schedules", "edit", "poll", "default", "4", "--url", store_url)
    assert "were not checked" in command.stderr
