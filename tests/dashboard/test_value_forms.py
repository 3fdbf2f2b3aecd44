"""A signal's form follows the awaited type, and a limit's key is edited in its row."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime, timedelta
from decimal import Decimal
from enum import IntEnum
from pathlib import Path
from typing import Literal

import pytest

from dashboard.shop import client_of, elements, post, text
from rota import Limit, current_job
from rota.admin.limits import pauses


@dataclass
class Review:
    approved: bool
    by: str
    stars: int = 3
    note: str | None = None


class Level(IntEnum):
    LOW = 1
    HIGH = 2


def controls(response, tag):
    return [(each["name"], each.get("value")) for name, each in elements(response) if name == tag and "name" in each]


def hidden(response):
    return {each["name"]: each["value"] for _, each in elements(response) if each.get("type") == "hidden"}


@pytest.mark.parametrize(
    ("kind", "buttons", "entered", "value"),
    [
        (bool, ["true", "false"], {"value": "false"}, False),
        (bool, ["true", "false"], {"value": "True"}, True),
        (Literal["ship", "hold"] | None, ['"hold"', '"ship"', "null"], {"value": '"ship"'}, "ship"),
        (str, [], {"arg-value": 'a "b"'}, 'a "b"'),
        (str, [], {"arg-value": "a\r\nb"}, "a\nb"),
        (Review, [], {"arg-approved": "true", "arg-by": "7", "arg-stars": "", "arg-note": ""}, Review(True, "7")),
        (Level, ["1", "2"], {"value": "2"}, Level.HIGH),
        (str | None, [], {"arg-value": "by hand"}, "by hand"),
        (str | None, [], {"arg-value": "null"}, None),
        (datetime, [], {"arg-value": "2027-01-05 12:00"}, datetime.fromisoformat("2027-01-05T12:00")),
        (list[int], [], {"arg-value": "[1]"}, [1]),
    ],
)
@pytest.mark.parametrize(("method", "path"), [("receive", "/jobs/signal"), ("receive_next", "/jobs/post")])
def test_the_form_has_the_awaited_name_and_type(memory, kind, buttons, entered, value, method, path):
    got = []
    client = client_of(memory)
    job = memory.task(name="ask")(lambda: got.append(getattr(current_job(), method)("answer", kind))).enqueue()
    memory.drain()
    form = client.get(f"{path}?id={job.id}")
    assert [value for _, value in controls(form, "button")] == buttons
    assert entered.keys() <= {name for tag in ("button", "input", "select", "textarea") for name, _ in controls(form, tag)}
    post(client, path, hidden(form) | entered)
    memory.drain()
    assert got == [value]


@pytest.mark.parametrize(
    ("kind", "typed", "expected"),
    [
        (float, "1.125", 1.125),
        (float, ".5", 0.5),
        (float | int, "2", 2),
        (Decimal, "1.250", Decimal("1.250")),
        (Decimal, "1E+5", Decimal("1E+5")),
        (datetime, "2030-01-31 14:30", datetime.fromisoformat("2030-01-31T14:30")),
        (timedelta, "90s", timedelta(seconds=90)),
        (int | str, "7", 7),
        (int | str, '"7"', "7"),
        (str | None, "null", None),
        (str, '""', ""),
        (Path, "7", Path("7")),
        (Decimal, "NaN", ValueError("is not a number")),
        (Decimal, "1,250", ValueError("may mark decimals or thousands: write it like 1234.5")),
        (int, "1.000", ValueError("is ambiguous")),
        (int, "", ValueError("required field value is empty")),
        (str | None, "", ValueError("required field value is empty")),
    ],
)
def test_the_enqueue_and_signal_forms_read_a_value_alike(memory, kind, typed, expected):
    got = []
    client = client_of(memory)

    def take(value):
        got.append(value)

    take.__annotations__ = {"value": kind}
    memory.task(name="take")(take)
    job = memory.task(name="ask")(lambda: take(current_job().receive("answer", kind))).enqueue()
    memory.drain()
    form = client.get(f"/jobs/signal?id={job.id}")
    replies = [
        post(client, "/jobs/signal", hidden(form) | {"arg-value": typed}),
        post(client, "/jobs/new", {"task": "take", "arg-value": typed}),
    ]
    memory.drain()
    if isinstance(expected, ValueError):
        assert (got, [str(expected) in text(each) for each in replies]) == ([], [True, True])
    else:
        assert repr(got) == repr([expected, expected])


def test_an_empty_required_field_of_a_class_is_named(memory):
    job = memory.task(name="ask")(lambda: current_job().receive("answer", Review)).enqueue()
    client = client_of(memory)
    memory.drain()
    form = hidden(client.get(f"/jobs/signal?id={job.id}")) | {"arg-approved": "", "arg-by": "ada"}
    assert "required field approved is empty" in text(post(client, "/jobs/signal", form))


def test_a_message_is_read_by_its_type_although_another_is_ahead_of_it(memory):
    job = memory.task(name="ask", keep_result=True)(
        lambda: [current_job().receive_next("code", str) for _ in range(2)]
    ).enqueue()
    memory.drain()
    job.post("code", "6")
    post(client_of(memory), "/jobs/post", {"id": job.id, "name": "code", "arg-value": "7"})
    memory.drain()
    assert job.result() == ["6", "7"]


def test_an_enum_shows_its_names_and_a_wrong_date_shows_the_format(memory):
    client = client_of(memory)
    ask = memory.task(name="ask")(lambda at: current_job().receive("answer", datetime if at else Level))
    level, moment = ask.enqueue(False), ask.enqueue(True)
    memory.drain()
    assert "LOW HIGH" in text(client.get(f"/jobs/signal?id={level.id}"))
    refused = post(client, "/jobs/signal", {"id": moment.id, "name": "answer", "arg-value": "soon"})
    assert "is not a date: write it like 2030-01-31 14:30." in text(refused)


def test_each_name_of_wait_any_is_offered_and_the_job_has_one_label(memory):
    job = memory.task(name="cart")(lambda: current_job().wait_any("item", "checkout")).enqueue()
    client = client_of(memory)
    memory.drain()
    page = client.get(f"/jobs/{job.id}")
    for name in ("item", "checkout"):
        assert f"name={name}" in client.get(f"/jobs/signal?id={job.id}").text
        assert f"Send the signal {name}" in page.text
    for path in (f"/jobs/{job.id}", "/workflows", f"/jobs/change?action=cancel&id={job.id}"):
        shown = text(client.get(path))
        assert [word in shown for word in ("Awaiting signal", "Waiting", "snoozed")] == [True, False, False]
    assert "action=retry" not in client.get("/jobs?state=awaiting-signal").text
    assert "only resets its age" in text(client.get("/jobs/change?action=retry&scope=all&state=scheduled"))


def test_the_key_of_a_sleeping_job_is_not_doubted(memory):
    @memory.task(name="sync", concurrency=Limit(1, key=lambda tenant: tenant, name="api"))
    def sync(tenant: str) -> None:
        current_job().sleep("rest", 3_600)

    sync.enqueue("acme")
    memory.run_one()
    client = client_of(memory)
    right, wrong = (text(post(client, "/limits/pause", {"name": "api", "key": key})) for key in ("acme", "bakery"))
    assert "Paused key \"acme\" of limit 'api'. Running jobs continue, except that a pausable task's" in right
    assert 'no unfinished job has the key "bakery"' in wrong
    without_code = pauses.target_of(memory.store, None, memory._core.redactor(), "api", "acme")
    assert "not all sleeping and queued jobs were checked" in without_code.warning


@pytest.mark.parametrize("tenant", ["acme", "x" * 300])
def test_a_key_is_edited_in_its_row(memory, tenant):
    memory.task(name="sync", rate=Limit("1/h", key=lambda tenant: tenant, name="api"))(lambda tenant: None).enqueue(tenant)
    memory.drain()
    client = client_of(memory)
    row = hidden(client.get("/limits"))
    assert "Own size 5/h" in text(post(client, "/limits/override", row | {"size": "5/h"}))
    assert len(memory.limits()) == 1
    misspelt = text(post(client, "/limits/override", {"name": "api", "key": "Acme", "size": "9/h"}))
    assert ('did you mean "acme"?' in misspelt) == (tenant == "acme")
