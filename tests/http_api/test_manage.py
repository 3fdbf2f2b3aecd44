"""The routes that list and change jobs, and send signals."""

import pytest
from starlette.testclient import TestClient

from rota import Rota, current_job
from rota.http import Api, Grant
from rota.http.routes import ROUTES
from support.app_helpers import claimed


@pytest.fixture
def app(store_url):
    with Rota(store_url) as app:
        yield app


def client_of(app, **grant):
    return TestClient(Api(app, authorize=lambda _: Grant("ada", **grant)))


def audited(app):
    return [(each.user, each.source, each.action) for each in app.audit_log()]


def test_jobs_are_listed_in_pages_without_secrets(app):
    ids = [app.send("mail", token="t-123").id for _ in range(3)]
    app.send("other").cancel()
    client = client_of(app, tasks=["mail"])
    first = client.get("/v1/jobs?task=mail&limit=2&status=queued&status=failed").json()
    second = client.get("/v1/jobs", params={"task": "mail", "limit": 2, "before": first["next"]})
    assert ([job["id"] for job in first["jobs"] + second.json()["jobs"]], second.json()["next"]) == (ids[::-1], None)
    assert "t-123" not in second.text
    assert {client.get(path).status_code for path in ("/v1/jobs", "/v1/jobs?task=other", "/v1/queues", "/v1/health")} == {403}


@pytest.mark.parametrize("query", ["limit=0", "limit=1&limit=2", "status=done", "state=failed"])
def test_a_bad_query_names_its_parameter(app, query):
    response = client_of(app).get(f"/v1/jobs?{query}")
    assert (response.status_code, response.json()["parameter"]) == (422, query.partition("=")[0])


@pytest.mark.parametrize("path", [path for method, path, _ in ROUTES if method != "GET"])
def test_a_change_refuses_an_unknown_query_parameter(memory, path):
    job = memory.task(name="mail")(lambda: None).enqueue()
    response = client_of(memory).post(path.replace(":path", "").format(id=job.id, name="mail") + "?dry_run=true", json={})
    assert (response.status_code, response.json()["parameter"]) == (422, "dry_run")
    assert [each.status for each in memory.jobs()] == ["queued"]


def test_a_change_takes_no_undeclared_body_but_an_empty_one_and_the_token_that_authorize_reads(memory):
    client = TestClient(Api(memory, authorize=lambda request: Grant(request.query_params.get("token"))))
    url = f"/v1/jobs/{memory.send('mail').id}"
    assert client.post(f"{url}/cancel?token=ada", json={}).status_code == 200
    assert client.post(f"{url}/retry?token=ada", json={"fresh": True}).json()["parameter"] == "body"
    assert client.post(f"{url}/retry?token=ada&fresh=true&fresh=false").json()["parameter"] == "fresh"
    assert client.post(f"{url}/retry?token=ada").status_code == 200


def test_cancel_and_retry_are_audited_and_refused_as_by_the_commands(app):
    client = client_of(app)
    job = app.task(name="mail")(lambda: None).enqueue()
    assert [client.post(f"/v1/jobs/{job.id}/cancel").json()["status"] for _ in range(2)] == ["cancelled"] * 2
    assert client.post(f"/v1/jobs/{job.id}/retry?from_step=never").status_code == 422
    assert client.post(f"/v1/jobs/{job.id}/retry").json()["status"] == "queued"
    app.drain()
    assert client.post(f"/v1/jobs/{job.id}/cancel").status_code == 409
    assert audited(app) == [("ada", "HTTP API", "retry"), ("ada", "HTTP API", "cancel")]
    wrong = client.get(f"/v1/jobs/{job.id}/retry")
    assert (wrong.status_code, wrong.headers["allow"], job.refresh().status) == (405, "POST", "succeeded")


def test_the_queues_and_health_routes_return_queues_and_problems(app):
    app.send("mail")
    client = client_of(app)
    assert [queue["name"] for queue in client.get("/v1/queues").json()["queues"]] == ["default"]
    assert [each["name"] for each in client.get("/v1/health?jobs=true").json()["problems"]] == ["unserved-queue"]


def test_a_body_becomes_a_signal_if_it_fits(app):
    @app.task(keep_result=True)
    def order() -> list[object]:
        return [current_job().receive("paid", int), current_job().receive("sms/in")]

    client = client_of(app)
    job = order.enqueue()
    app.drain()
    url, form = f"/v1/jobs/{job.id}/signals", {"content-type": "application/x-www-form-urlencoded"}
    refused = [
        client.post(f"{url}/paid", json="five"),
        client.post(f"{url}/paid", content="5", headers=form),
        client.post(f"{url}/paid", content="5", headers={"content-type": "text/xml"}),
        client.post(f"{url}/paid", content=iter([b"5" * app.max_payload, b"5"])),
    ]
    assert [each.status_code for each in refused] == [422, 400, 415, 413]
    assert [client.post(f"{url}/paid", json=amount).json()["sent"] for amount in (5, 6)] == [True, False]
    assert client.post(f"{url}/sms/in", data={"text": "ja, schön"}).json()["sent"]
    app.drain()
    assert (job.result(), audited(app)) == ([5, {"text": "ja, schön"}], [("ada", "HTTP API", "signal")] * 2)
    repeat = client.post(f"{url}/paid", json=5)
    assert (repeat.status_code, repeat.json()["sent"], repeat.json()["late"]) == (200, False, False)
    assert client.post(f"{url}/other", json=7).status_code == 409


def test_a_body_becomes_a_message_once_for_each_id(app):
    job = app.task(lambda: [current_job().receive_next("sms/in", int) for _ in "ab"], name="two", keep_result=True).enqueue()
    app.drain()
    client = client_of(app)
    url = f"/v1/jobs/{job.id}/messages/sms/in"
    refused = [client.post(url, json="one"), client.post(f"{url}?id=", json=1), client.post(f"{url}?key=a", json=1)]
    assert [each.status_code for each in refused] == [422] * 3
    assert [client.post(f"{url}?id={id}", json=n).json()["added"] for n, id in enumerate("aab")] == [True, False, True]
    app.drain()
    assert (job.result(), audited(app)) == ([0, 2], [("ada", "HTTP API", "post")] * 2)
    assert [client.post(f"{url}?id={id}", json=3).status_code for id in "bc"] == [200, 409]


def test_a_message_starts_the_job_of_its_key(app):
    @app.task(name="shop/cart", keep_result=True)
    def cart(user: str) -> list[object]:
        return [user, *(current_job().receive_next("item", int) for _ in "ab")]

    client = client_of(app)
    url = "/v1/tasks/shop/cart/messages"
    body = {"name": "item", "value": 1, "id": "a", "job": {"args": ["ada"], "options": {"key": "ada"}}}
    first = client.post(url, json=body)
    app.drain()
    wrong = [{"value": "one"}, {"id_until": "soon"}, {"name": ""}, {"id": ""}, {"other": 1}]
    wrong += [{"job": body["job"] | each} for each in ({"args": [1]}, {"options": {}})]
    assert [client.post(url, json=body | {"id": "b"} | each).status_code for each in wrong] == [422] * len(wrong)
    grants = [{"actions": ["enqueue"]}, {"actions": ["signal"]}, {"own": True, "shared": ["key"]}]
    assert [client_of(app, **each).post(url, json=body).status_code for each in grants] == [403] * 3
    id, replies = first.json()["id"], [first, *(client.post(url, json=body | {"id": id, "value": 2}) for id in "ab")]
    assert [(each.status_code, *map(each.json().get, ("id", "added", "started"))) for each in replies] == [
        (201, id, True, True),
        (200, None, False, False),
        (200, id, True, False),
    ]
    assert client_of(app, tasks=["shop/cart"]).post(url, json=body).json()["started"]  # a restricted grant has its own keys
    app.drain()
    assert (app.get(id).result(), audited(app)) == (["ada", 1, 2], [("ada", "HTTP API", "post")] * 3)


def test_an_unavailable_store_is_a_503_that_hides_its_address(tmp_path):
    (tmp_path / "file").touch()
    with Rota(f"sqlite:///{tmp_path}/file/jobs.db") as app:
        response = client_of(app).get("/v1/jobs")
    assert (response.status_code, response.headers["retry-after"], "jobs.db" in response.text) == (503, "5", False)


def test_a_cancel_returns_the_job_that_the_app_does_not_keep():
    with Rota("memory://", keep_cancelled=0) as app:
        job = app.send("mail")
        response = client_of(app).post(f"/v1/jobs/{job.id}/cancel")
        assert (response.status_code, response.json()["status"], app.jobs()) == (200, "cancelled", [])


def test_a_running_job_is_asked_to_stop_and_is_not_retried(app):
    client = client_of(app)
    job = app.send("mail")
    claimed(app)
    assert client.post(f"/v1/jobs/{job.id}/retry").status_code == 409
    cancelled = client.post(f"/v1/jobs/{job.id}/cancel").json()
    assert (cancelled["status"], cancelled["cancelling"]) == ("running", True)
