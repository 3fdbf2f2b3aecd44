"""Authorization in the HTTP API."""

import asyncio

import pytest
from starlette.testclient import TestClient

from rota import Rota
from rota.http import Api, Grant


def test_a_grant_covers_only_its_tasks_and_hides_secrets():
    grants = {"mail": Grant("ada", tasks=["mail"]), "sender": Grant("grace", actions=["enqueue"])}
    with Rota("memory://") as app, TestClient(Api(app, authorize=lambda request: grants.get(request.headers["who"]))) as client:
        mail, other = app.send("mail", password="hunter2"), app.send("other")

        def get(who, job):
            return client.get(f"/v1/jobs/{job.id}", headers={"who": who})

        assert get("mail", mail).json() == mail.to_dict() | {"kwargs": {"password": "[redacted]"}}
        assert [get(*each).status_code for each in (("nobody", mail), ("sender", mail), ("mail", other))] == [401, 403, 404]


async def by_cookie(request):
    return Grant("ada") if request.cookies.get("session") or request.scope.get("user") else None


def test_a_cookie_reads_but_changes_nothing():
    with Rota("memory://") as app:
        job = app.send("mail")
        api = Api(app, authorize=by_cookie)

        async def behind_a_login(scope, receive, send):
            await api(scope | {"user": "ada"}, receive, send)

        for application in (api, behind_a_login):
            client = TestClient(application, cookies={"session": "1"})
            assert client.get(f"/v1/jobs/{job.id}").status_code == 200
            for headers in ({}, {"authorization": "Basic cHJveHk6cHc="}, {"authorization": "Bearer from-a-proxy"}):
                assert client.post(f"/v1/jobs/{job.id}/cancel", headers=headers).status_code == 401
        assert job.refresh().status == "queued"


@pytest.mark.parametrize(
    "find",
    [lambda request: request.state.client, lambda request: request.scope["client_name"], lambda request: request.user.title()],
)
def test_an_identity_from_middleware_authorizes_a_change_only_without_a_cookie(find):
    with Rota("memory://") as app:
        job = app.send("mail")
        api = Api(app, authorize=lambda request: Grant(find(request)))

        async def behind_middleware(scope, receive, send):
            await api(scope | {"state": {"client": "ada"}, "client_name": "ada", "user": "ada"}, receive, send)

        refused = TestClient(behind_middleware, cookies={"theme": "dark"}).post(f"/v1/jobs/{job.id}/cancel")
        assert (refused.status_code, "send no cookies" in refused.json()["detail"]) == (401, True)
        assert TestClient(behind_middleware).post(f"/v1/jobs/{job.id}/cancel").status_code == 200


@pytest.mark.parametrize(("headers", "chunks"), [([(b"content-length", b"5000")], 0), ([], 3)])
def test_authorize_cannot_read_a_body_that_is_too_large(headers, chunks):
    read, sent = [], []

    async def check_signature(request):
        await request.body()

    async def receive():
        read.append(400)
        return {"type": "http.request", "body": b"x" * 400, "more_body": len(read) < 20}

    async def send(message):
        sent.append(message)

    with Rota("memory://", max_payload=1000) as app:
        scope = {"type": "http", "method": "POST", "path": "/v1/tasks/mail/jobs", "query_string": b"", "headers": headers}
        asyncio.run(Api(app, authorize=check_signature)(scope, receive, send))
    assert (sent[0]["status"], len(read)) == (413, chunks)


def test_large_bodies_are_handled_one_at_a_time_and_only_some_may_wait():
    async def main(app):
        inside = []
        may_leave = asyncio.Event()

        async def authorize(request):
            if len(await request.body()) > 10:
                inside.append(request)
                await may_leave.wait()

        async def post(size):
            async def receive():
                return {"type": "http.request", "body": b"x" * size}

            async def send(message):
                sent.append(message)

            scope, sent = {"type": "http", "method": "POST", "path": "/v1/tasks/a/jobs", "query_string": b"", "headers": []}, []
            await api(scope, receive, send)
            return sent[0]["status"]

        api = Api(app, authorize=authorize)
        large = [asyncio.create_task(post(app.max_payload)) for _ in range(9)]
        assert (await large[8], await post(10), len(inside)) == (503, 401, 1)
        may_leave.set()
        assert [*await asyncio.gather(*large[:8]), await post(app.max_payload)] == [401] * 9

    with Rota("memory://", max_payload=300_000) as app:
        asyncio.run(main(app))


@pytest.mark.parametrize(
    ("headers", "status"),
    [
        ({"origin": "https://other.test"}, 403),
        ({"origin": "null"}, 403),
        ({"origin": "http://testserver", "sec-fetch-site": "same-site"}, 403),
        ({"origin": "http://testserver"}, 200),
        ({"origin": "https://shop.test", "sec-fetch-site": "cross-site"}, 200),
    ],
)
def test_another_origin_must_be_named(headers, status):
    with Rota("memory://") as app:
        job = app.send("mail")
        api = Api(app, authorize=lambda _: Grant("ada"), origins=["https://Shop.test/"])
        response = TestClient(api).post(f"/v1/jobs/{job.id}/cancel", headers=headers)
        assert (response.status_code, job.refresh().status == "cancelled") == (status, status == 200)
        assert ("access-control-allow-origin" in response.headers) == (headers["origin"] == "https://shop.test")
        assert "access-control-allow-credentials" not in response.headers


@pytest.mark.parametrize("authorize", [lambda _: True, lambda _: Grant("ada", actions=["all"]), lambda _: 1 / 0])
def test_a_broken_authorize_function_fails_the_request_with_500(authorize):
    with Rota("memory://") as app:
        response = TestClient(Api(app, authorize=authorize)).get("/v1/jobs")
    assert (response.status_code, response.headers["content-type"]) == (500, "application/problem+json")
