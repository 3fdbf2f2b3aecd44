"""A form delivers what was typed, and keeps it when the request fails."""

from __future__ import annotations

import json
from dataclasses import dataclass
from enum import Enum
from pathlib import Path
from typing import Any
from urllib.parse import urljoin

import pytest
from werkzeug.test import Client
from werkzeug.utils import redirect

from dashboard.shop import SAME_ORIGIN, client_of, elements, form_of, post, text
from dashboard.test_arguments import cancelled, edit, failed
from rota import ConfigError, Job, Rota
from rota.dashboard import Dashboard, security

pytestmark = pytest.mark.slow


class Speed(Enum):
    SLOW = "slow"
    FAST = "fast"


@dataclass
class Address:
    street: str
    floor: int = 0


def declare(app: Rota) -> Rota:
    @app.task(name="ship")
    def ship(
        note: str = "", sender: str | None = "", to: Address | None = None, speed: Speed = Speed.SLOW, token: str = ""
    ) -> None: ...

    return app


def stored(job: Job[Any]) -> Any:
    return json.loads(job.refresh().row.args)


@pytest.mark.parametrize(
    ("name", "typed", "value"),
    [
        ("note", "\r\none\r\ntwo ", "\none\ntwo "),
        ("note", '"Hi"', '"Hi"'),
        ("note", "null", "null"),
        ("note", '""', ""),
        ("note", "語" * 12_000, "語" * 12_000),
        ("sender", '"Hi"', '"Hi"'),
        ("sender", "null", None),
        ("token", '"a\r\nb"', '"a\nb"'),
    ],
    ids=lambda each: ascii(each)[:12],
)
def test_text_is_delivered_as_it_is_typed(memory: Rota, name: str, typed: str, value: Any) -> None:
    client = client_of(declare(memory))
    post(client, "/jobs/new", {"task": "ship", f"arg-{name}": typed})
    [enqueued] = memory.jobs()
    edited = cancelled(memory.tasks["ship"].enqueue(**{name: "old"}))
    edit(client, edited, **{name: typed})
    assert stored(enqueued) == stored(edited) == {name: value}


def test_unannotated_text_stays_text_unless_it_is_read_as_json(memory: Rota) -> None:
    job = failed(memory, zip="1O115", copies="2", pin_secret="1", floor=1, raw="a\r\nb")
    client = client_of(memory)
    form = form_of(client.get(f"/jobs/arguments?id={job.id}"))
    typed = {"arg-zip": "10115", "json-copies": "1", "arg-pin_secret": "7", "arg-floor": "3"}
    post(client, "/jobs/arguments", form | typed | {"arg-raw": form["arg-raw"].replace("b", "c")})
    assert stored(job) == {"zip": "10115", "copies": 2, "pin_secret": "7", "floor": 3, "raw": "a\r\nc"}


def test_a_number_that_does_not_fit_can_become_text(memory: Rota) -> None:
    job = cancelled(memory.send("ship", note=5))
    client = client_of(declare(memory))
    post(client, "/jobs/arguments", {"id": job.id, "arg-note": "5"})
    assert stored(job) == {"note": "5"}


def test_a_form_lists_the_values_of_an_enum_and_the_fields_of_a_class(memory: Rota) -> None:
    client = client_of(declare(memory))
    page = client.get("/jobs/new?task=ship")
    assert [each.get("value") for tag, each in elements(page) if tag == "option"] == [None, '"slow"', '"fast"']
    assert '{"street": str, "floor"?: int}' in text(page)
    assert '"speed"?: "slow" | "fast"' in text(client.get("/schedules/edit?task=ship"))


def test_invalid_json_is_reported_as_invalid_json(memory: Rota) -> None:
    job = failed(declare(memory), extra={"a": 1})
    client = client_of(memory)
    assert "is not valid JSON" in text(edit(client, job, extra='{"a": 2'))
    assert "is not valid JSON" in text(post(client, "/jobs/new", {"task": "ship", "arg-to": "{'street': 'x'}"}))


def test_a_queue_cannot_have_the_name_of_all_queues(memory: Rota) -> None:
    job = declare(memory).tasks["ship"].enqueue()
    client = client_of(memory)
    for path, form in (
        ("/jobs/new", {"task": "ship", "queue": "*"}),
        ("/jobs/change", {"action": "edit", "id": job.id, "new_queue": "*"}),
        ("/schedules/edit", {"new": "1", "task": "ship", "name": "n", "when": "@daily", "queue": "*"}),
    ):
        assert "stands for all queues" in text(post(client, path, form))
    with pytest.raises(ConfigError, match="stands for all queues"):
        memory.tasks["ship"].using(queue="*")


@pytest.mark.parametrize("root", ["", "/stores/shop"])
@pytest.mark.parametrize(
    ("path", "form", "button"),
    [
        ("/jobs/new", {"task": "ship", "arg-note": "a\r\nb", "key": "k"}, "Enqueue job"),
        ("/schedules/edit", {"new": "1", "task": "ship", "name": "n", "when": "@daily", "args": "{}"}, "Save schedule"),
        ("/limits/override", {"name": "exports", "size": "3"}, "Send it again"),
    ],
)
def test_a_form_is_kept_if_the_store_is_down(tmp_path: Path, root: str, path: str, form: dict[str, str], button: str) -> None:
    with Rota(f"postgresql:///jobs?host={tmp_path}") as app:  # no server has its socket there
        page = post(client_of({"shop": declare(app)} if root else declare(app)), root + path, form)
    assert (page.status_code, "The store" in text(page), button in text(page)) == (503, True, True)
    assert form_of(page).items() >= form.items()


def test_a_form_is_kept_if_its_job_is_too_large(monkeypatch: pytest.MonkeyPatch) -> None:
    with Rota("memory://", max_payload=2_000) as app:
        client = client_of(declare(app))
        form = {"task": "ship", "arg-note": "語" * 70_000}
        page = post(client, "/jobs/new", form)
        assert (page.status_code, form_of(page)["arg-note"]) == (400, form["arg-note"])
        monkeypatch.setattr(security, "MAX_FORM_SIZE", 1_000)
        assert "Nothing was changed. Go back" in text(post(client, "/jobs/new", form))


def test_a_login_returns_to_the_page_of_an_action(memory: Rota) -> None:
    client = Client(Dashboard(memory, authorize=lambda request: redirect(f"/login?next={request.path}")))
    page = "http://localhost/jobs?state=failed"
    assert client.post("/jobs/change", headers=SAME_ORIGIN | {"Referer": page}).location == page
    foreign = {"Sec-Fetch-Site": "cross-site", "Referer": "http://other.example/"}
    assert client.post("/jobs/change", headers=foreign).location.startswith("/login")


@pytest.mark.parametrize("refusal", [redirect("/login"), None])
def test_an_action_after_the_login_has_expired_is_reported(memory: Rota, refusal: object) -> None:
    decisions = iter([refusal, "operator"])
    client = Client(Dashboard(memory, authorize=lambda _: next(decisions)))
    headers = SAME_ORIGIN | {"Referer": "http://localhost/queues"}
    reply = client.post("/queues/pause", data={"queue": "mail"}, headers=headers)
    assert "Your last action was not carried out" in text(client.get("/queues") if refusal else reply)


@pytest.mark.parametrize("path", ["/jobs/change", "/jobs/stack", "/queues/pause"])
def test_the_bare_address_of_an_action_leads_to_its_section(client: Client, path: str) -> None:
    target = urljoin(path, client.get(path).location)
    assert (target, "Nothing was changed" in text(client.get(target))) == (path.rpartition("/")[0], True)
