"""Lists hide the secrets in the names of signals and streams, and in keys that only their jobs show to be secret."""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Iterator
from types import ModuleType
from typing import Any

import pytest
from starlette.testclient import TestClient

from cli.conftest import Call
from dashboard.shop import client_of
from rota import Job, Limit, Rota, current_job
from rota.admin import Search
from rota.http import Api, Grant

SECRETS = ["made-up-9c41", "invented-77b0"]
SECRET = SECRETS[0]


@pytest.fixture
def app(url: str, call: Call, monkeypatch: pytest.MonkeyPatch) -> Iterator[Rota]:
    """An app without tasks, which is also the app of the commands."""
    with Rota(url) as app:
        module = ModuleType("secret_names")
        vars(module)["app"] = app
        monkeypatch.setitem(sys.modules, module.__name__, module)
        monkeypatch.setenv("ROTA_APP", "secret_names:app")
        monkeypatch.delenv("ROTA_URL")
        yield app


@pytest.fixture
def waiting(app: Rota) -> list[Job[Any]]:
    """Two jobs that wait for signals with secrets in their names, and one that waits for `confirm order`."""

    @app.task(name="confirm")
    def confirm(token: str = "") -> None:
        current_job().receive(f"confirm {token or 'order'}")

    jobs = [confirm.enqueue(each) for each in (*SECRETS, "")]
    app.drain()
    return jobs


def by_key(account: dict[str, str]) -> str:
    return account.get("api_key") or account["tenant"]


def listed_keys(call: Call, *options: str) -> list[str]:
    return [each["key"] for each in call.json("limits", *options)["limits"]]


@pytest.mark.usefixtures("waiting")
def test_signals_with_secrets_are_summed_as_other_signals(app: Rota, call: Call) -> None:
    groups = {(each["signal"], each["jobs"], each["oldest"]["signal"]) for each in call.json("jobs", "signals")["signals"]}
    assert groups == {(None, 2, "confirm [redacted]"), ("confirm order", 1, "confirm order")}
    for text in (call("jobs"), call("metrics"), client_of(app).get("/jobs?state=awaiting-signal").text):
        assert (SECRET in text, "confirm order" in text) == (False, True)


@pytest.mark.parametrize("is_cut_off", [False, True])
def test_an_operator_selects_by_the_shown_name_of_a_signal(
    app: Rota, call: Call, waiting: list[Job[Any]], is_cut_off: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    if is_cut_off:
        monkeypatch.setattr("rota.admin.messages.signal_waits.MAX_WAITS", 1)
    counts = {"confirm [redacted]": 2, "confirm order": 1, f"confirm {SECRET}": 0, "confirm m[redacted]": 0}
    for name, count in counts.items():
        page = client_of(app).get("/jobs", query_string={"signal": name}).text
        listed, summed = call.json("jobs", "--signal", name), call.json("jobs", "signals", "--signal", name)
        assert (sum(job.id in page for job in waiting), len(listed["jobs"]), summed["total"]) == (count,) * 3, name
    assert [each.id for each in app.change_all("cancel", Search(signal=f"confirm {SECRET}"))] == [waiting[0].id]


def test_the_http_api_needs_the_true_name_of_a_signal_and_does_not_record_it(
    app: Rota, call: Call, waiting: list[Job[Any]]
) -> None:
    client = TestClient(Api(app, authorize=lambda _: Grant("ada")))
    path = f"/v1/jobs/{waiting[0].id}/signals"
    assert client.post(f"{path}/confirm [redacted]").status_code == 422
    assert client.post(f"{path}/confirm {SECRET}").json()["sent"]
    assert "sent the signal 'confirm [redacted]'" in call("audit")


def test_streams_with_secrets_stay_distinct_and_can_be_selected_and_resumed(app: Rota) -> None:
    @app.task
    def write(passwords: list[str]) -> None:
        for number, each in enumerate([*passwords, *passwords, "log"]):
            current_job().emit(f"out {each}", number)

    job = write.enqueue(SECRETS)
    client = TestClient(Api(app, authorize=lambda _: Grant("ada")))
    app.drain()

    def items(**options: Any) -> list[tuple[str, str, int]]:
        text = client.get(f"/v1/jobs/{job.id}/events", **options).text
        found = [(id, json.loads(data)) for id, data in re.findall("event: item\nid: (.*)\ndata: (.*)", text)]
        return [(id, data["stream"], data["value"]) for id, data in found]

    every = items()
    names = {value: name for _, name, value in every}
    assert not any(secret in str(every) for secret in SECRETS)
    assert (len(set(names.values())), names[4]) == (3, "out log")
    assert items(headers={"Last-Event-ID": every[0][0]}) == every[1:]
    for name in (names[0], f"out {SECRET}"):
        assert [each[1:] for each in items(params={"stream": name})] == [(name, 0), (name, 2)]


def test_a_limits_key_is_hidden_by_its_held_job(app: Rota, call: Call, url: str) -> None:
    task = app.task(lambda account: None, name="call", rate=Limit("1/h", key=by_key, name="api"))
    accounts = [{"api_key": SECRET}, {"api_key": SECRETS[1] * 20}, {"tenant": "bakery", "password": "hunter2"}]
    task.enqueue_many([(each,) for each in accounts] * 2)
    app.drain()
    expected = ["bakery", "[redacted]", "[redacted]"]
    assert listed_keys(call) == [each["key"] for each in call.json("top")["limits"]] == expected
    page = client_of(app).get("/limits").text
    assert (SECRET in page, SECRETS[1] in page, "bakery" in page) == (False, False, True)
    right, wrong = (client_of(app).get("/limits", query_string={"name": "api", "key": f'"{key}"'}) for key in (SECRET, "no"))
    assert re.findall('id="job-.*?"', right.text) == re.findall('id="job-.*?"', wrong.text)


@pytest.mark.parametrize(("field", "shown"), [("api_key", "[redacted]"), ("tenant", SECRET)])
def test_a_limits_key_without_an_unfinished_job_is_redacted_based_on_recent_jobs(
    app: Rota, call: Call, url: str, field: str, shown: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    task = app.task(lambda account: None, name="call", rate=Limit("1/h", key=by_key))
    gone, _ = (task.enqueue({field: each, "password": "hunter2"}) for each in SECRETS)
    app.drain()
    gone.delete()
    assert listed_keys(call)[1] == shown
    call("limits", "set", "rate of call by account", "2/h", "--key", SECRET)
    assert (SECRET in call("audit")) == (shown == SECRET)
    monkeypatch.delenv("ROTA_APP")
    assert listed_keys(call, "--url", url)[1] == shown


@pytest.mark.parametrize(("field", "shown"), [("api_key", "[redacted]"), ("tenant", SECRET)])
def test_a_lasting_key_of_a_deleted_job_is_redacted_based_on_its_tasks_other_jobs(
    app: Rota, call: Call, field: str, shown: str
) -> None:
    task = app.task(lambda account: None, name="call", key=by_key, key_until="forever")
    gone, _ = (task.enqueue({field: each}) for each in SECRETS)
    app.drain()
    gone.delete()
    assert [each["key"] for each in call.json("keys", "--task", "call", "--key", SECRET)["keys"]] == [shown]
    call("keys", "release", "call", SECRET)
    assert f"released the key {shown!r}" in call("audit")


@pytest.mark.parametrize("field", ["api_key", "tenant"])
def test_a_fairness_key_behind_newer_jobs_is_redacted_based_on_the_oldest_jobs(
    app: Rota, field: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rota.admin.secrets._PAGE", 1)
    monkeypatch.setattr("rota.admin.secrets._MAX_PAGES", 1)
    task = app.task(lambda account: None, name="call", fair=by_key)
    task.enqueue_many([({field: SECRET},), ({"tenant": "bakery"},)])
    page = client_of(app).get("/queues").text
    assert (SECRET in page, "bakery" in page) == (field == "tenant", True)
