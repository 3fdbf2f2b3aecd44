"""The guide's files under real servers: the command, and the API mounted in FastAPI, Flask and Django."""

import os
import re
import sys
import threading
from contextlib import contextmanager
from pathlib import Path

import httpx
import pytest
from click.testing import CliRunner
from werkzeug.test import Client, create_environ

from rota import Rota
from rota.cli.commands.api import api
from rota.http import Api, Grant
from rota.http.wsgi import Wsgi
from support import warm
from support.redis_servers import free_port
from support.workers import eventually

GUIDE = (Path(__file__).parents[2] / "docs" / "integrations" / "http.md").read_text("utf-8")
TOKEN = "0123456789abcdef"
SETTINGS = """
SECRET_KEY, ALLOWED_HOSTS, ROOT_URLCONF, urlpatterns, INSTALLED_APPS = "x", ["*"], "settings", [], ["rota.django", "shop"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "site.db"}}
TASKS = {"default": {"BACKEND": "rota.django.RotaBackend"}}
"""
DJANGO_TASKS = """
from rota.django import app

@app.task(name="quote", keep_result=True)
def quote(sku: str, count: int = 1) -> int:
    return 250 * count
"""


@pytest.fixture
def folder(tmp_path):
    for block, name in re.findall(r"```python\n(# (\S+)\n.*?)```", GUIDE, re.DOTALL):
        (tmp_path / name).write_text(block)
    (tmp_path / "settings.py").write_text(SETTINGS)
    (tmp_path / "shop").mkdir()
    (tmp_path / "shop" / "tasks.py").write_text(DJANGO_TASKS)
    return tmp_path


def environment():
    return os.environ | {"ROTA_API_TOKEN": TOKEN, "SHOP_TOKEN": TOKEN, "DJANGO_SETTINGS_MODULE": "settings", "PYTHONPATH": "."}


@contextmanager
def running(folder, command):
    with warm.Popen([sys.executable, "-m", *command.split()], cwd=folder, env=environment()) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("server", "prefix", "worker"),
    [
        ("rota api --app tasks:app", "", "rota worker --app tasks:app"),
        ("uvicorn with_fastapi:application", "/jobs", "rota worker --app tasks:app"),
        ("flask --app with_flask:application run", "/jobs", "rota worker --app tasks:app"),
        ("uvicorn asgi:application", "/jobs", "django rota worker"),
        ("django rota api", "", "django rota worker"),
    ],
)
def test_a_job_is_enqueued_and_its_result_read(folder, server, prefix, worker):
    if worker.startswith("django"):
        warm.run([sys.executable, "-m", "django", "migrate"], cwd=folder, env=environment(), check=True)
    port = free_port()
    with (
        running(folder, f"{server} --port {port}") as process,
        httpx.Client(base_url=f"http://127.0.0.1:{port}{prefix}", trust_env=False, timeout=120) as client,
    ):
        assert eventually(lambda: client.post("/v1/tasks/quote/jobs", json={})).status_code == 401
        assert client.get("/v1/jobs", headers={"Authorization": f"Bearer {TOKEN}0"}).status_code == 401
        client.headers["Authorization"] = f"Bearer {TOKEN}"
        created = client.post("/v1/tasks/quote/jobs", json={"kwargs": {"sku": "mug", "count": 2}})
        assert created.status_code == 201, created.text
        with running(folder, f"{worker} --burst") as burst:
            assert burst.wait(120) == 0
        assert client.get(created.url.join(created.headers["location"])).json()["result"] == 500
        if "rota api" in server:
            process.terminate()
            assert process.wait(60) == 0


@pytest.mark.slow
def test_tenants_are_kept_apart(folder):
    (folder / "accounts.py").write_text("def tenant_of_token(header): return header or None")
    port = free_port()
    path = "/v1/tasks/export/jobs"
    with (
        running(folder, f"uvicorn tenants_api:api --port {port}"),
        httpx.Client(base_url=f"http://127.0.0.1:{port}", headers={"Authorization": "acme"}, trust_env=False) as client,
    ):
        location = eventually(lambda: client.post(path, json={"kwargs": {"month": "2030-01"}})).headers["location"]
        assert client.get(location).json()["kwargs"] == {"tenant": "acme", "month": "2030-01"}
        assert client.get(location, headers={"Authorization": "bakery"}).status_code == 404
        assert client.post(path, json={"args": ["bakery", "2030-01"]}).status_code == 403


@pytest.mark.parametrize("token", [None, "short"])
def test_the_command_needs_a_token(token):
    result = CliRunner().invoke(api, ["--app", "tasks:app"], env={"ROTA_API_TOKEN": token})
    assert "ROTA_API_TOKEN" in str(result.exception)


def test_wsgi_refuses_a_chunked_body_and_tolerates_non_ascii_urls():
    with Rota("memory://") as app:
        job = app.send("order")
        client = Client(Api(app, authorize=lambda _: Grant("ada")).wsgi)
        chunked = client.post(f"/v1/jobs/{job.id}/signals/paid", headers={"Transfer-Encoding": "chunked"}, buffered=True)
        odd = client.get(environ_overrides={"PATH_INFO": "/v1/jobs/\xff", "QUERY_STRING": ""}, buffered=True)
        query = client.get("/v1/jobs", environ_overrides={"QUERY_STRING": "task=\xc3\xa4"}, buffered=True)
    assert [each.status_code for each in (chunked, odd, query)] == [411, 404, 200]


def test_a_stream_ends_when_its_wsgi_client_leaves():
    ended = threading.Event()

    async def endless(scope, receive, send):
        try:
            await send({"type": "http.response.start", "status": 200, "headers": []})
            while True:
                await send({"type": "http.response.body", "body": b".", "more_body": True})
        finally:
            ended.set()

    body = Wsgi(endless)(create_environ(), lambda *_: None)
    next(body)
    body.close()
    assert ended.wait(60)
