"""The dashboard inside Flask and FastAPI, behind a proxy, by itself, and in the wheel."""

from __future__ import annotations

import base64
import os
import re
import signal
import socket
import subprocess
import sys
import zipfile
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path
from threading import Thread
from typing import Any
from urllib.parse import urljoin, urlsplit

import pytest
from flask import Flask
from starlette.testclient import TestClient
from werkzeug.middleware.dispatcher import DispatcherMiddleware
from werkzeug.test import Client

from dashboard.shop import PAGES, SAME_ORIGIN, Shop, client_of, elements
from rota import Rota
from rota.dashboard import Access, Dashboard
from rota.http import Api, Grant
from support import warm
from support.workers import eventually

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]


def fetch(url: str, body: str | None = None, **headers: str) -> tuple[int, Any, str]:
    parts = urlsplit(url)
    with closing(HTTPConnection(parts.netloc, timeout=30)) as connection:
        form = {} if body is None else {"Content-Type": "application/x-www-form-urlencoded", **SAME_ORIGIN}
        connection.request("GET" if body is None else "POST", url.partition(parts.netloc)[2], body, form | headers)
        response = connection.getresponse()
        return response.status, response.headers, response.read().decode(errors="replace")


def test_in_flask_every_link_stays_under_the_prefix(shop: Shop) -> None:
    site = Flask(__name__)
    dashboard = Dashboard(shop.app, authorize=lambda _: "operator")
    site.wsgi_app = DispatcherMiddleware(site.wsgi_app, {"/admin/rota": dashboard})
    client = Client(site)
    root = "http://localhost/admin/rota/"
    assert urljoin(root[:-1], client.get("/admin/rota").location) == root
    links = set()
    for path in (*PAGES, f"/jobs/{shop.held.id}"):
        page = client.get(root + path[1:])
        links |= {urljoin(page.request.url, each.get("href") or each.get("src") or "") for _, each in elements(page)}
    for link in links:
        assert link.startswith(root)
        with client.get(link) as response:
            assert response.status_code == 200, link
    paused = client.post(f"{root}queues/pause", data={"queue": "mail"}, headers=SAME_ORIGIN)
    assert urljoin(f"{root}queues/pause", paused.location) == f"{root}queues"


def test_links_work_behind_a_proxy_that_terminates_tls_and_strips_a_prefix(shop: Shop) -> None:
    client = client_of(shop.app, allowed_hosts=["ops.example.com"])
    outside = "https://ops.example.com:8443/tools/rota/"
    headers = {"Host": "127.0.0.1:8765", "X-Forwarded-Host": "ops.example.com:8443", "X-Forwarded-Proto": "https"}
    path = f"jobs/{shop.failed[0].id}"
    for _, each in elements(client.get(f"/{path}", headers=headers)):
        assert urljoin(outside + path, each.get("href") or each.get("src") or each.get("action") or "").startswith(outside)
    paused = client.post("/queues/pause", data={"queue": "mail"}, headers=headers | {"Origin": "https://ops.example.com:8443"})
    assert urljoin(f"{outside}queues/pause", paused.location) == f"{outside}queues"


def test_the_host_supplies_links_back_to_its_site(memory: Rota) -> None:
    client = client_of(memory, title="Shop jobs", links=lambda request: {"Sign out": f"/logout?next={request.path}"})
    page = client.get("/queues").text
    assert "<title>Queues · Shop jobs</title>" in page
    assert re.search(r'href="/logout\?next=/queues">.*Sign out</a>', page)


def test_the_dashboard_works_in_fastapi_under_a_prefix(shop: Shop) -> None:
    import uvicorn
    from fastapi import FastAPI

    def authorize(request: Any) -> Access | None:
        assert request.environ["asgi.scope"]["type"] == "http"
        return Access("operator", request.cookies["user"]) if "user" in request.cookies else None

    site = FastAPI()
    site.mount("/admin/rota", Dashboard(shop.app, authorize=authorize).asgi)
    server = uvicorn.Server(uvicorn.Config(site, log_config=None, ws="none"))
    with socket.create_server(("127.0.0.1", 0)) as listener:
        root = f"http://127.0.0.1:{listener.getsockname()[1]}/admin/rota/"
        thread = Thread(target=server.run, args=([listener],))
        thread.start()
        try:
            assert fetch(root)[0] == 403
            for path in (*PAGES, "/static/layout.css", f"/jobs/{shop.held.id}"):
                assert fetch(root + path[1:], Cookie="user=ada")[0] == 200, path
            _, headers, _ = fetch(f"{root}queues/pause", "queue=mail", Cookie="user=ada")
        finally:
            server.should_exit = True
            thread.join()
    assert urljoin(f"{root}queues/pause", headers["Location"]) == f"{root}queues"
    assert [queue.pause.by for queue in shop.app.queues() if queue.paused] == ["ada"]


def litestar_mount(prefix: str, application: Any) -> Any:
    """Mount an application as Litestar does: without its prefix, with a trailing slash, and with no `root_path`."""

    async def host(scope: Any, receive: Any, send: Any) -> None:
        await application({**scope, "path": scope["path"].removeprefix(prefix).rstrip("/") + "/"}, receive, send)

    return TestClient(host, "http://localhost")


@pytest.mark.parametrize("slash", ["", "/"])
def test_under_a_host_that_rewrites_the_path_every_link_stays_under_the_prefix(shop: Shop, slash: str) -> None:
    client = litestar_mount("/admin/rota", Dashboard(shop.app, authorize=lambda _: "operator").asgi)
    for path in ("", "/queues", f"/jobs/{shop.held.id}"):
        page = client.get(f"/admin/rota{path}{slash}")
        assert page.status_code == 200
        links = {urljoin(str(page.url), link) for link in re.findall(r'href="([^"#]+)', page.text)}
        assert {"http://localhost/admin/rota/jobs", "http://localhost/admin/rota/static/icon.svg"} <= links
        assert all(link.startswith("http://localhost/admin/rota/") for link in links)
    assert client.get("/admin/rota/static/layout.css").status_code == 200


@pytest.mark.parametrize("slash", ["", "/"])
def test_the_http_api_works_under_a_host_that_rewrites_the_path(memory: Rota, slash: str) -> None:
    memory.task(name="ping")(lambda: None)
    client = litestar_mount("/api", Api(memory, authorize=lambda _: Grant("shop", actions=["enqueue", "read"], tasks=["ping"])))
    created = client.post(f"/api/v1/tasks/ping/jobs{slash}", json={})
    assert created.headers["Location"] == f"/api/v1/jobs/{created.json()['id']}"
    assert client.get(created.headers["Location"]).json()["task"] == "ping"


@contextmanager
def command(*arguments: str, errors: Path, **environment: str) -> Iterator[str]:
    """Run `rota dashboard`, which must exit cleanly on SIGTERM, and yield the link that it prints."""
    line = [sys.executable, "-m", "rota", "dashboard", "--port", "0", *arguments]
    with (
        errors.open("w") as log,
        subprocess.Popen(line, stdout=subprocess.PIPE, stderr=log, env=os.environ | environment) as run,
    ):
        try:
            yield run.stdout.readline().decode().split()[1]
        finally:
            # Linux may give a process's signal to any of its threads. This way it picks one that is not the main thread.
            threads = sorted(int(each.name) for each in Path(f"/proc/{run.pid}/task").glob("*"))
            os.kill(next((each for each in threads if each != run.pid), run.pid), signal.SIGTERM)
            try:
                run.wait(30)
            finally:
                run.kill()
        assert run.returncode == 0, errors.read_text()


@pytest.fixture
def url(tmp_path: Path) -> str:
    with Rota(f"sqlite:///{tmp_path}/jobs.db") as app:
        app.send("greet")
        return app.url


def test_the_command_listens_on_loopback_and_prints_a_token(url: str, tmp_path: Path) -> None:
    with command("--url", url, "--read-only", errors=tmp_path / "log") as link:
        root = link.partition("?")[0]
        assert root.startswith("http://127.0.0.1:")
        assert fetch(root)[0] == 403
        cookie = fetch(link)[1]["Set-Cookie"].partition(";")[0]
        assert "greet" in fetch(f"{root}jobs", Cookie=cookie)[2]
        assert fetch(f"{root}queues/pause", "queue=default", Cookie=cookie)[0] == 403


@pytest.mark.slow
def test_the_command_takes_a_password_and_logs_actions(url: str, tmp_path: Path) -> None:
    with command("--url", url, errors=tmp_path / "log", ROTA_DASHBOARD_PASSWORD="sesame") as root:
        assert fetch(root)[0] == 401
        login = f"Basic {base64.b64encode(b'ada:sesame').decode()}"
        assert fetch(f"{root}queues/pause", "queue=default", Authorization=login)[0] == 303
    assert "user 'ada' at 127.0.0.1: paused queue 'default'" in (tmp_path / "log").read_text()


@pytest.mark.slow
def test_the_demo_dashboard_shows_jobs_and_charts(tmp_path: Path) -> None:
    with command("--demo", errors=tmp_path / "log") as link:
        root, _, token = link.partition("?token=")
        for state in ("succeeded", "failed", "held"):
            page = f"{root}jobs?state={state}"
            eventually(lambda page=page: '<tr id="job-' in fetch(page, Authorization=f"Bearer {token}")[2])
        assert fetch(root, Authorization=f"Bearer {token}")[2].count("data-chart") == 4


@pytest.mark.slow
def test_the_command_explains_why_it_cannot_start(url: str) -> None:
    def refusal(*arguments: str, before: str = "", **environment: str) -> str:
        code = f"import sys; {before}from rota.cli import main; main()"
        line = [sys.executable, "-c", code, "dashboard", *arguments]
        done = warm.run(line, capture_output=True, text=True, env=os.environ | environment, timeout=60, check=False)
        assert (done.returncode > 0, "Traceback" in done.stderr) == (True, False), done.stderr
        return done.stderr

    with socket.create_server(("127.0.0.1", 0)) as taken:
        assert "choose another --host or --port" in refusal("--url", url, "--port", str(taken.getsockname()[1]))
    assert "is empty" in refusal("--url", url, ROTA_DASHBOARD_PASSWORD="")
    assert "no SQLite file" in refusal("--url", f"{url}.missing")
    assert "omit --app and --url" in refusal("--url", url, "--demo")
    for package in ("werkzeug", "waitress"):
        assert "rota[dashboard]" in refusal("--url", url, before=f"sys.modules[{package!r}] = None; ")


@pytest.mark.slow
def test_the_wheel_has_the_templates_static_files_and_licences(tmp_path: Path) -> None:
    warm.run([sys.executable, "-m", "pip", "wheel", "--quiet", "--no-deps", "--wheel-dir", tmp_path, ROOT], check=True)
    with zipfile.ZipFile(next(tmp_path.glob("rota-*.whl"))) as wheel:
        packed = set(wheel.namelist())
    source = ROOT / "src"
    files = [path for folder in ("templates", "static") for path in (source / "rota/dashboard" / folder).rglob("*.*")]
    assert {path.relative_to(source).as_posix() for path in files} <= packed
    assert {f"rota/dashboard/static/vendor/LICENSE-{name}.txt" for name in ("uPlot", "idiomorph", "Inter")} <= packed
