"""Authorization, the Host and cross-site checks, redaction and escaping."""

from __future__ import annotations

from contextvars import ContextVar
from typing import Any

import pytest
from werkzeug.test import Client
from werkzeug.utils import redirect

from dashboard.shop import PAGES, SAME_ORIGIN, Shop, client_of, elements, listed, post, text
from rota import ConfigError, Cron, Limit, Rota, current_job
from rota.dashboard import Access, Dashboard
from rota.dashboard.access import PasswordLogin, TokenLogin
from rota.dashboard.routes import ROUTES
from support.app_helpers import admitted
from support.workers import eventually, working

ACTIONS = sorted(rule.rule for rule in ROUTES.iter_rules() if "POST" in rule.methods)
READS = sorted(rule.rule.replace("<id>", "x") for rule in ROUTES.iter_rules() if "GET" in rule.methods)
ATTACK = "'\"><img src=x onerror=alert(1)></script><script>{{7*7}}"


async def _async_authorize(request: Any) -> str:
    return "operator"


@pytest.mark.parametrize(
    "options",
    [
        {"authorize": None},
        {"authorize": _async_authorize},
        {"allowed_hosts": "example.com"},
        {"allowed_hosts": ["https://example.com"]},
        {"allowed_hosts": ["*.example.com"]},
        {"trusted_origins": ["example.com"]},
        {"redact": "iban"},
        {"redact": ["-"]},
        {"links": ["/admin"]},
        {"refresh": 0},
        {"ignore": ["everything"]},
    ],
    ids=lambda options: next(iter(options)),
)
def test_invalid_options_are_rejected(memory: Rota, options: dict[str, Any]) -> None:
    with pytest.raises(ConfigError):
        Dashboard(memory, **{"authorize": lambda _: "viewer", **options})


@pytest.mark.parametrize(("decision", "status"), [(None, 403), (False, 403), (True, 500), ("admin", 500)])
def test_anything_but_a_role_denies_every_url(memory: Rota, decision: Any, status: int) -> None:
    client = client_of(memory, decision, links={"Back office": "/admin"})
    responses = [*map(client.get, READS), *(post(client, path, {"queue": "mail"}) for path in ACTIONS)]
    assert {response.status_code for response in responses} == {status}
    assert not any("Back office" in response.text for response in responses)
    assert not memory._core.lazy_store.is_open


def test_authorize_can_redirect_to_a_login(memory: Rota) -> None:
    assert client_of(memory, redirect("/login")).get("/jobs").location == "/login"


def test_a_viewer_sees_no_actions_and_is_refused_them(shop: Shop) -> None:
    client = client_of(shop.app, "viewer")
    for path in (*PAGES, f"/jobs/{shop.failed[0].id}"):
        response = client.get(path)
        assert response.status_code == 200
        assert not [each for _, each in elements(response) if each.get("method") == "post" or "change" in each.get("href", "")]
    assert {post(client, path, {"queue": "mail"}).status_code for path in ACTIONS} == {403}


def test_get_changes_nothing(shop: Shop, client: Client) -> None:
    assert client.get("/queues/pause?queue=mail").status_code == 405
    assert client.get("/jobs/change?action=delete&scope=all&began=2000000000000000").status_code == 200
    assert len(shop.app.jobs()) == len(shop.jobs)


@pytest.mark.parametrize(
    ("headers", "allowed"),
    [
        (SAME_ORIGIN, True),
        ({"Origin": "http://localhost"}, True),
        ({"Referer": "http://localhost/queues"}, True),
        ({"Origin": "https://ops.example.com:8443", "X-Forwarded-Host": "ops.example.com:8443"}, True),
        ({"Origin": "https://ops.example.com", **SAME_ORIGIN}, True),
        ({"Origin": "http://proxy.example.com:8080"}, True),
        ({}, False),
        ({"Origin": "null"}, False),
        ({"Origin": "http://localhost:9999"}, False),
        ({"Origin": "http://localhost.evil.example"}, False),
        ({"Origin": "http://["}, False),
        ({"Origin": "http://localhost", "Sec-Fetch-Site": "cross-site"}, False),
        ({"Origin": "https://blog.example.com", "Sec-Fetch-Site": "same-site"}, False),
    ],
    ids=str,
)
def test_only_the_dashboards_own_pages_may_post(memory: Rota, headers: dict[str, str], allowed: bool) -> None:
    client = client_of(memory, allowed_hosts=[".example.com"], trusted_origins=["http://proxy.example.com:8080"])
    response = client.post("/queues/pause", data={"queue": "mail"}, headers=headers)
    assert bool(memory.queues()) == allowed
    assert allowed or "trusted_origins" in text(response)


def test_the_host_header_is_checked(memory: Rota) -> None:
    client = client_of(memory, allowed_hosts=["Jobs.example.org", ".example.com"])
    for host in ("localhost:1", "127.0.0.1:1", "[::1]:1", "jobs.example.org", "example.com", "a.b.example.com:443"):
        assert client.get("/workers", headers={"Host": host}).status_code == 200, host
    for host in ("evil.example", "localhost.evil.example", "evilexample.com", "example.com.evil.example", "x@localhost", "["):
        for header in ("Host", "X-Forwarded-Host"):
            response = client.get("/workers", headers={header: host})
            assert (response.status_code, "allowed_hosts" in text(response)) == (400, True), host


def test_every_response_has_a_strict_policy_and_pages_are_not_cached(client: Client) -> None:
    for path in (*PAGES, "/nothing", "/metrics"):
        headers = client.get(path).headers
        assert "default-src 'none'" in headers["Content-Security-Policy"]
        assert "unsafe" not in headers["Content-Security-Policy"]
        assert headers["Cache-Control"] == "no-store"


@pytest.mark.parametrize("path", ["../application.py", "%2e%2e/application.py", "/etc/passwd", "%00", "vendor"])
def test_only_static_files_are_served(memory: Rota, path: str) -> None:
    assert client_of(memory).get(f"/static/{path}").status_code == 404


def test_static_files_have_their_types_regardless_of_the_systems_mime_table(
    memory: Rota, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("mimetypes.guess_type", lambda *_: ("text/plain", None))
    for path, kind in {"dashboard.js": "text/javascript", "layout.css": "text/css", "icon.svg": "image/svg+xml"}.items():
        with client_of(memory).get(f"/static/{path}") as response:
            assert response.mimetype == kind


def test_the_token_moves_into_a_cookie(memory: Rota) -> None:
    login = TokenLogin()
    client = Client(Dashboard(memory, authorize=login))
    assert [client.get(path).status_code for path in ("/", "/?token=", "/?token=é", "/metrics")] == [403] * 4
    assert client.get("/metrics", headers={"Authorization": f"Bearer {login.token}"}).status_code == 200
    response = client.get(f"/jobs?state=failed&token={login.token}")
    assert response.location == "./jobs?state=failed"
    assert "HttpOnly" in response.headers["Set-Cookie"]
    assert client.get("/jobs").status_code == 200


def test_the_password_is_checked_and_the_name_is_shown(memory: Rota) -> None:
    client = Client(Dashboard(memory, authorize=PasswordLogin("sésame")))
    assert client.get("/").headers["WWW-Authenticate"].startswith("Basic")
    assert client.get("/", auth=("ada", "sesame")).status_code == 401
    assert "ada · Operator" in client.get("/", auth=("ada", "sésame")).text


def test_secrets_are_neither_shown_nor_found() -> None:
    session: ContextVar[str] = ContextVar("session_token", default="")
    with Rota("memory://", context=[session]) as app:

        @app.task(name="login", keep_result=True)
        def login(user: str, password: str, extra: dict[str, Any] | None = None) -> dict[str, Any]:
            return {"nested": [{"accessToken": "hunter2"}]}

        session.set("hunter2")
        deep = {"a": [{"b": {"X-API-Key": {"value": "hunter2"}, "IBAN": "hunter2", "city": "Oslo"}}]}
        jobs = [login.enqueue("ada", "hunter2", deep), app.send("login", "ada", "hunter2")]
        app.run_one()
        client = client_of(app, redact=["iban"])
        paths = [f"/jobs/{job.id}" for job in jobs] + [f"/jobs/change?action=edit&id={jobs[1].id}", "/jobs"]
        for path in paths:
            page = client.get(path).text
            assert ("hunter2" in page, "[redacted]" in page) == (False, True), path
        assert listed(client.get("/jobs?q=oslo")) == [jobs[0].id]
        for guess in ("hunter2", "hunt", '"password":"h', "redacted"):
            assert listed(client.get("/jobs", query_string={"q": guess})) == []
            assert "No jobs to delete" in text(client.get("/jobs/change?action=delete&scope=all&q=" + guess))
        post(client, "/jobs/change", {"action": "delete", "scope": "all", "q": "hunter2", "began": 4 * 10**15})
        assert len(app.jobs()) == 2


def test_a_partition_key_made_from_a_secret_is_hidden(memory: Rota) -> None:
    @memory.task(name="call", concurrency=Limit(1, key=lambda api_token: api_token, name="api"))
    def call(api_token: str) -> None: ...

    running, held = call.enqueue("hunter2"), call.enqueue("hunter2")
    admitted(memory, slots=2)
    client = client_of(memory)
    limit = next(each["href"] for _, each in elements(client.get("/limits")) if "limits?" in each.get("href", ""))
    assert listed(client.get(limit[1:])) == [running.id, held.id]
    assert "hunter2" not in post(client, "/limits/override", {"name": "api", "key": "hunter2", "size": "1"}).text
    for path in ("/limits", limit[1:], f"/jobs/{held.id}", "/audit"):
        assert "hunter2" not in client.get(path).text


def test_users_text_stays_text_on_every_page(memory: Rota) -> None:
    @memory.task(name=ATTACK, queue=ATTACK, max_attempts=1, concurrency=Limit(1, key=lambda word: word, name=ATTACK))
    def hostile(word: str, more: dict[str, str]) -> None:
        current_job().progress(1, 2, ATTACK)
        raise type("Error" + ATTACK, (Exception,), {})(ATTACK + "\u202e")

    hostile.schedule(Cron("0 3 1 1 *", name=ATTACK), ATTACK, {})
    job = hostile.using(key=ATTACK).enqueue(ATTACK, {ATTACK: ATTACK})
    with working(memory, name=ATTACK):
        eventually(lambda: job.refresh().status == "failed")
        client = client_of(memory, Access("operator", ATTACK), title=ATTACK)
        pages = [post(client, "/queues/pause", {"queue": ATTACK})]
        waiting = hostile.enqueue(ATTACK, {})
        hostile.using(after=waiting).enqueue(ATTACK, {})
        memory.set_limit(ATTACK, 2, key=ATTACK)
        pages += map(client.get, (*PAGES, f"/jobs/{job.id}", f"/jobs/{waiting.id}"))
        everywhere = dict.fromkeys(("q", "queue", "task", "error", "error_type", "key", "name"), ATTACK)
        pages += [client.get(path, query_string=everywhere) for path in ("/", "/jobs", "/limits")]
        pages += [client.get("/jobs/change", query_string=everywhere | {"action": "retry", "scope": "all"})]
        pages += [client.get("/jobs", query_string={"state": ATTACK[:30]})]
    for page in pages:
        assert ATTACK[:20] in text(page).replace("\\'", "'"), page.request.url
        assert "\u202e" not in page.text
        for tag, attributes in elements(page):
            assert "onerror" not in attributes
            assert tag not in ("script", "img") or "static/" in attributes["src"]
