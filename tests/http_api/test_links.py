"""Signed links."""

import time
from contextlib import suppress
from dataclasses import make_dataclass
from uuid import UUID

import pytest
from starlette.testclient import TestClient

from rota import ConfigError, WaitTimeout, current_job
from rota.http import Api, Grant, Links, signed
from rota.http.problems import HttpError
from rota.testing.contract.helpers import new

OLD, NEW = "o" * 32, "n" * 32


@pytest.fixture
def client(memory):
    with TestClient(Api(memory, authorize=lambda request: None, secret=[NEW, OLD])) as client:
        yield client


@pytest.fixture
def ask(memory):
    @memory.task(keep_result=True)
    def ask(note: str = "") -> object:
        return current_job().receive("a/b c", bool, timeout="1d")

    return ask


def test_a_link_allows_one_thing_on_one_job_until_it_expires(memory, client, ask, monkeypatch):
    job = ask.enqueue()
    other = ask.enqueue()
    links = Links(OLD)
    read = links.job(UUID(job.id))
    send = links.signal(job, "a/b c", value=False)
    query = read.partition("?")[2]
    path = f"/v1/jobs/{job.id}"
    refused = [
        client.get(read.replace(job.id, other.id)),
        client.get(Links("x" * 32).job(job)),
        client.get(read.replace("=", "=9")),
        client.get(f"{path}?signature=é.é"),
        client.get(f"{path}?{send.partition('?')[2]}"),
        client.get(f"/v1/jobs?{query}"),
        client.post(f"{path}/cancel?{query}"),
        client.post(f"{path}/signals/a?{query}", json=True),
        client.post(send.replace("b%20c", "d")),
        client.post(send.replace(".ZmFsc2U.", ".dHJ1ZQ.")),
    ]
    assert [each.status_code for each in refused] == [403] * len(refused)
    assert client.get(read).json()["status"] == "queued"
    later = time.time() + 3602
    monkeypatch.setattr(time, "time", lambda: later)
    assert "expired" in client.get(read).json()["detail"]


def test_a_link_shows_no_arguments_or_errors(memory, client):
    @memory.task(max_attempts=1)
    def fail(note: str) -> None:
        raise ValueError(note)

    job = fail.enqueue("private")
    links = Links(NEW)
    with pytest.raises(Exception, match="private"):
        memory.drain(), job.result()
    responses = [client.get(links.job(job)), client.get(links.events(job)), client.post(links.signal(job, "a"), json=1)]
    assert [(each.status_code, "private" in each.text) for each in responses] == [(200, False), (200, False), (409, False)]
    assert responses[-1].json()["detail"] == "the job has already finished"


def test_a_providers_post_body_becomes_the_signals_value(memory, client, ask):
    job = ask.enqueue("private")
    link = Links(NEW).signal(job, "a/b c")
    assert client.get(link).status_code == 405
    response = client.post(link, json=True, headers={"Accept": "text/html"})
    assert response.json()["sent"]
    assert (response.is_success, "private" in response.text) == (True, False)
    memory.drain()
    assert job.result() is True


def test_opening_a_link_sends_nothing_and_confirming_sends_only_its_value(memory, client, ask):
    job = ask.enqueue()
    links = Links(NEW)
    browser = {"Accept": "text/html", "Origin": "null"}
    yes, no = (links.signal(job, "a/b c", value=value) for value in (True, False))
    page = client.get(yes)
    assert ('<form method="post">' in page.text, page.headers["referrer-policy"]) == (True, "no-referrer")
    assert "Your answer was sent" in client.post(no, content="true", headers=browser).text
    assert "already" in client.post(yes, headers=browser).text
    memory.drain()
    assert job.result() is False
    assert "<b>" not in client.get(links.signal(job, "<b>", value="<b>")).text


@pytest.mark.parametrize("secret", ["short", [], [NEW, "short"], None])
def test_a_weak_secret_is_refused(secret):
    with pytest.raises(ConfigError, match="at least 32"):
        Links(secret)


def test_an_api_without_a_secret_accepts_no_link(memory, ask):
    with TestClient(Api(memory, authorize=lambda request: None)) as client:
        assert client.get(Links(NEW).job(ask.enqueue())).status_code == 403


@pytest.mark.parametrize("reader", ["browser", "program"])
def test_a_signal_after_the_timeout_is_reported_as_late(memory, client, reader):
    @memory.task
    def hurry() -> None:
        with suppress(WaitTimeout):
            current_job().receive("answer", timeout=0)
        current_job().receive("end")

    link = Links(NEW).signal(hurry.enqueue(), "answer", value=True)
    memory.drain()
    if reader == "browser":
        assert "The time was over" in client.post(link, headers={"Accept": "text/html"}).text
    else:
        assert client.post(link).json().items() >= {"sent": False, "late": True}.items()


def test_only_a_link_ignores_the_fields_and_parameters_that_a_provider_adds(memory, client):
    @memory.task
    def pay() -> None:
        current_job().receive("paid", make_dataclass("Payment", [("cents", int)]))

    job = pay.enqueue()
    body = {"cents": 1, "livemode": True}
    memory.drain()
    with_token = TestClient(Api(memory, authorize=lambda request: Grant("ada")))
    assert "has no field 'livemode'" in with_token.post(f"/v1/jobs/{job.id}/signals/paid", json=body).json()["detail"]
    assert client.post(f"{Links(NEW).signal(job, 'paid')}&delivery=1", json=body).json()["sent"]


def test_a_signature_is_kept_out_of_the_access_log():
    scope = {"query_string": b"wait=1&signature=abc"}
    signed.take_signature(scope)
    assert scope == {"query_string": b"wait=1", signed.SIGNATURE: "abc"}


@pytest.mark.parametrize(("status", "title"), [(403, b"Nothing was sent"), (500, b"Try again")])
def test_a_refusal_shows_whether_to_try_again(status, title):
    page = signed.refusal(HttpError(status, "no", {"Retry-After": "1"}))
    assert (page.status_code, title in page.body, page.headers["retry-after"]) == (status, True, "1")


def test_a_link_to_a_missing_job_does_not_call_it_finished(client):
    assert client.post(Links(NEW).signal(new().id, "a", value=True)).status_code == 404
