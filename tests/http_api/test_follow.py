"""Waiting for a job and following its events."""

import asyncio
import json
import re
from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest
from starlette.testclient import TestClient
from werkzeug.test import Client

from rota import StoreUnavailable, current_job
from rota.http import Api, Grant, Links, follow

SECRET = "s" * 32
AWKWARD = "a&b=1. é\u2028"


def api_of(app, **options):
    return Api(app, authorize=lambda request: Grant("ada"), **options)


def parse(text):
    return [(name, id, json.loads(data)) for name, id, data in re.findall(r"event: (.*)\nid: (.*)\ndata: (.*)\n\n", text)]


class Open:
    """A request whose response is read as it arrives, which Starlette's test client cannot do."""

    def __init__(self):
        self.status, self.text, self.incoming = None, "", asyncio.Queue()

    async def send(self, message):
        self.status = message.get("status", self.status)
        self.text += message.get("body", b"").decode()

    async def shows(self, text):
        while text not in self.text:  # noqa: ASYNC110
            await asyncio.sleep(0.01)


@asynccontextmanager
async def opened(api, url):
    """Disconnects at the end of the block, which must end the request."""
    path, _, query = url.partition("?")
    scope = {"type": "http", "method": "GET", "path": path, "query_string": query.encode(), "headers": []}
    request = Open()
    async with asyncio.timeout(45):
        request.task = asyncio.create_task(api(scope, request.incoming.get, request.send))
        yield request
        request.incoming.put_nowait({"type": "http.disconnect"})
        await request.task


def test_an_item_keeps_its_plain_token_unless_that_is_a_secret_of_its_job(app):
    words = [{"token": "Tea"}, {"token": ""}, [{"token": {"id": 7, "text": " is"}}]]

    @app.task
    def answer(api_key, pin_token):
        for item in (*words, {"token": f"a {api_key}"}, {"token": pin_token, "access_token": "a"}, {"token": {"secret": "a"}}):
            current_job().emit("reply", item)

    def read(**options):
        with TestClient(api_of(app, **options)) as client:
            return [data["value"] for name, _, data in parse(client.get(f"/v1/jobs/{job.id}/events").text) if name == "item"]

    job = answer.enqueue("hunter2", 42)
    app.drain()
    hidden = "[redacted]"
    assert read() == [
        *words,
        {"token": f"a {hidden}"},
        {"token": hidden, "access_token": hidden},
        {"token": {"secret": hidden}},
    ]
    assert read(redact=["token"])[0] == {"token": hidden}


@pytest.mark.all_stores
def test_every_event_resumes_without_a_gap_or_a_repeat(app):
    @app.task(keep_result=True, max_attempts=1)
    def talk() -> dict:
        job = current_job()
        job.emit(AWKWARD, "x\n\nevent: end\r\ndata: 1")
        job.emit("words", {"password": "hunter2"})
        job.progress(1, 2)
        if not retried:
            raise ValueError
        return {"token": "hunter2"}

    retried = False
    job = talk.enqueue()
    with pytest.raises(Exception, match=r"ValueError|^$"):
        app.drain(), job.result()
    with TestClient(api_of(app)) as client:

        def read(last="", **params):
            return client.get(f"/v1/jobs/{job.id}/events", headers={"Last-Event-ID": last}, params=params)

        failed = parse(read().text)
        retried = True
        job.retry(), app.drain()
        whole = read().text
        events = parse(whole)
        assert [name for name, _, _ in events if name != "progress"] == ["item"] * 4 + ["status", "end"]
        assert events[0][2]["stream"] == AWKWARD
        assert events[0][2]["value"] == "x\n\nevent: end\r\ndata: 1"
        assert (events[-1][2]["result"], "hunter2" in whole) == ({"token": "[redacted]"}, False)
        for index, (_, id, _) in enumerate(events[:-1]):
            assert parse(read(id).text) == events[index + 1 :]
        assert [data["n"] for name, _, data in parse(read(failed[-2][1]).text) if name == "item"] == [2, 2]
        assert {data["stream"] for name, _, data in parse(read(stream="words").text) if name == "item"} == {"words"}
        assert [read(last).status_code for last in (events[-1][1], "7", "..a=9999999999")] == [204, 422, 422]


def test_the_outcome_follows_all_pages_of_all_streams(memory):
    @memory.task
    def talk() -> None:
        for n in range(450):
            current_job().emit("a", n)
        current_job().emit("b", 450)

    job = talk.enqueue()
    memory.drain()
    with TestClient(api_of(memory)) as client:
        events = parse(client.get(f"/v1/jobs/{job.id}/events").text)
    assert sorted(data["value"] for _, _, data in events[:-2]) == list(range(451))


def test_a_wait_returns_at_the_end_of_the_job_or_of_its_time(memory):
    job = memory.send("idle")
    api = api_of(memory)
    with TestClient(api) as client:
        assert client.get(f"/v1/jobs/{job.id}?wait=0.05").json()["status"] == "queued"
        assert {client.get(f"/v1/jobs/{job.id}?wait={bad}").status_code for bad in ("61", "-1", "nan", "")} == {422}

    async def main():
        async with opened(api, f"/v1/jobs/{job.id}?wait=60"):
            pass
        async with opened(api, f"/v1/jobs/{job.id}?wait=60") as waiting:
            await asyncio.sleep(0.1)
            await job.acancel()
            await waiting.shows('"cancelled"')

    asyncio.run(main())


def test_a_wait_follows_a_superseded_job_to_its_successor(memory):
    invert = memory.task(lambda number: 1 / number, name="invert", key="only", replace=True, retry=3600, keep_result=True)
    first = invert.enqueue(0)
    memory.drain()
    invert.enqueue(2)
    memory.drain()
    with TestClient(api_of(memory)) as client:
        assert client.get(f"/v1/jobs/{first.id}").json()["status"] == "cancelled"
        assert client.get(f"/v1/jobs/{first.id}?wait=1").json()["result"] == 0.5


def test_requests_past_the_limit_are_refused_until_one_disconnects(memory):
    url = f"/v1/jobs/{memory.send('idle').id}"
    api = api_of(memory, max_streams=1)

    async def main():
        for _ in range(2):
            async with opened(api, f"{url}/events") as first:
                await first.shows("queued")
                for suffix in ("/events", "?wait=5"):
                    async with opened(api, url + suffix) as refused:
                        await refused.task
                    assert refused.status == 503

    asyncio.run(main())


def test_one_signed_link_gets_a_tenth_of_the_streams(memory):
    secret = "s" * 32
    api = api_of(memory, max_streams=20, secret=secret)
    greedy, other = (Links(secret).events(memory.send("idle")) for _ in "ab")

    async def status_of(link):
        async with opened(api, link) as stream:
            await (stream.shows("queued") if link is other else stream.task)
        return stream.status

    async def main():
        for _ in range(2):
            async with opened(api, greedy) as first, opened(api, greedy) as second:
                await asyncio.gather(first.shows("queued"), second.shows("queued"))
                assert (await status_of(greedy), await status_of(other)) == (503, 200)

    asyncio.run(main())


def test_a_stream_outlasts_an_outage_and_reports_a_deletion(memory, monkeypatch):
    job = memory.send("idle")
    failures = []
    monkeypatch.setattr(follow, "KEEP_ALIVE", 0.5)

    def unavailable(*args, **kwargs):
        failures.append(1)
        raise StoreUnavailable("down")

    async def main():
        async with opened(api_of(memory), f"/v1/jobs/{job.id}/events") as stream:
            await stream.shows("queued")
            with monkeypatch.context() as patch:
                patch.setattr(type(memory._core.client), "rows", unavailable)
                while len(failures) < 2:  # noqa: ASYNC110
                    await asyncio.sleep(0.01)
            await stream.shows(": keep-alive\n\n")
            await job.adelete()
            await stream.task
        return parse(stream.text)

    assert [(name, data["status"]) for name, _, data in asyncio.run(main())] == [("status", "queued"), ("problem", 404)]


def test_a_stream_and_a_wait_work_under_wsgi(memory):
    job = memory.send("idle")
    client = Client(api_of(memory).wsgi)
    with client.get(f"/v1/jobs/{job.id}?wait=0.2") as response:
        assert response.json["status"] == "queued"
    with client.get(f"/v1/jobs/{job.id}/events") as response:
        job.cancel()
        assert parse(response.text)[-1][0] == "end"


@pytest.mark.parametrize("route", ["wait", "events"])
def test_a_wait_and_a_stream_end_when_their_link_expires(memory, monkeypatch, route):
    job = memory.send("idle")
    api = api_of(memory, secret=SECRET)
    links = Links(SECRET)
    monkeypatch.setattr("rota.http.links.time", clock := SimpleNamespace(time=lambda: 1000))
    url = f"{links.job(job, expires=60)}&wait=60" if route == "wait" else links.events(job, expires=60)
    clock.time = lambda: 1059.95

    async def main():
        async with opened(api, url) as request:
            await request.task
        return request.status

    assert asyncio.run(main()) == 200


def test_a_stream_ends_on_request(memory):
    job = memory.send("idle")
    api = api_of(memory)

    async def main():
        async with opened(api, f"/v1/jobs/{job.id}/events") as stream:
            await stream.shows("queued")
            api.close_streams()
            await stream.task

    asyncio.run(main())
