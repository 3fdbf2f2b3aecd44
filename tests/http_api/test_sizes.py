"""The largest requests that the HTTP API accepts, and the smallest that it refuses."""

import asyncio
from contextlib import ExitStack

import pytest
from starlette.testclient import TestClient

from rota import ConfigError
from rota.http import Api, Grant, Links
from rota.http.context import Context
from rota.http.poller import Poller
from rota.http.problems import HttpError


@pytest.fixture
def client(memory):
    memory.task(name="greet")(lambda name="": None)
    with TestClient(Api(memory, authorize=lambda request: Grant("ada"))) as client:
        yield client


def test_an_idempotency_key_may_have_255_characters(client):
    replies = [client.post("/v1/tasks/greet/jobs", json={}, headers={"Idempotency-Key": "k" * size}) for size in (255, 256)]
    assert (replies[0].is_success, replies[1].is_client_error) == (True, True)
    assert "1 to 255 characters" in replies[1].text


def test_a_client_may_follow_twenty_streams(memory, client):
    (job := memory.send("greet")).cancel()
    replies = [client.get(f"/v1/jobs/{job.id}/events", params={"stream": list(range(count))}) for count in (20, 21)]
    assert [reply.status_code for reply in replies] == [200, 422]


def test_a_body_that_is_too_large_to_share_an_insert_is_enqueued(memory, client, monkeypatch):
    monkeypatch.setattr("rota.http.enqueue._MAX_SHARED_BODY", 10)
    reply = client.post("/v1/tasks/greet/jobs", json={"kwargs": {"name": "Ada Lovelace"}})
    assert "Ada Lovelace" in memory.get(reply.json()["id"]).row.args


def test_a_declared_length_of_too_many_digits_is_too_large(client):
    assert (
        client.post(
            "/v1/tasks/greet/jobs", content=b"{}", headers={"Content-Type": "application/json", "Content-Length": "9" * 5_000}
        ).status_code
        == 413
    )


def test_the_value_of_a_link_may_have_a_thousand_bytes(memory):
    links = Links("s" * 32)
    job = memory.send("ask")
    links.signal(job, "answer", value="x" * 998)
    with pytest.raises(ConfigError, match="has 1,001 bytes"):
        links.signal(job, "answer", value="x" * 999)


def test_one_link_gets_only_a_tenth_of_the_streams(memory):
    poller = Poller(memory, 20)
    with ExitStack() as streams:
        for link in ("link", "link", "other link", None):
            streams.enter_context(poller.slot(link))
        with pytest.raises(HttpError, match="2 event streams"):
            streams.enter_context(poller.slot("link"))


@pytest.mark.parametrize(
    ("kind", "most", "too_many"),
    [
        ("application/json", r'[[ ], {}, "a,[\",\\", [1]]', "[[], {}, 0, [1, 2]]"),
        ("application/x-www-form-urlencoded", "a=&b=&c=&d=&e=", "a=&b=&c=&d=&e=&f="),
    ],
)
def test_a_body_has_a_limit_on_its_values(memory, client, monkeypatch, kind, most, too_many):
    monkeypatch.setattr("rota.http.context.LARGE", 1)
    monkeypatch.setattr("rota.http.bodies._MAX_VALUES", 5)
    path = f"/v1/jobs/{memory.send('greet').id}/signals/answer"
    replies = [client.post(path, content=body, headers={"Content-Type": kind}) for body in (too_many, most)]
    assert [reply.status_code for reply in replies] == [413, 200]
    assert "more than 5 values" in replies[0].text


def test_a_larger_max_payload_allows_more_values(memory, client, monkeypatch):
    monkeypatch.setattr("rota.http.context.LARGE", 1)
    monkeypatch.setattr("rota.http.bodies._MAX_VALUES", 2)
    monkeypatch.setattr("rota.http.bodies._PER_BYTES", memory.max_payload // 2)
    replies = [client.post("/v1/tasks/greet/jobs", json={"args": [[0] * count]}) for count in (2, 3)]
    assert [reply.status_code for reply in replies] == [201, 413]


@pytest.mark.parametrize("route", ["", "/events"])
def test_only_a_large_job_is_shown_off_the_event_loop(memory, client, monkeypatch, route):
    shown, on_loop = Context.shown, []

    def record(context, row):
        on_loop.append(asyncio._get_running_loop() is not None)
        return shown(context, row)

    monkeypatch.setattr(Context, "shown", record)
    for name in ("Ada", "x" * 5_000):
        (job := memory.send("greet", name)).cancel()
        assert name in client.get(f"/v1/jobs/{job.id}{route}").text
    assert on_loop == [True, False]
