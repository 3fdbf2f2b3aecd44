"""`examples/fastapi` under uvicorn, with Postgres."""

from __future__ import annotations

import json
import os
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import httpx
import pytest

from rota import Rota, State
from tests.support.patience import PATIENCE
from tests.support.stores import fresh_database
from tests.support.workers import eventually


@pytest.fixture
def webhook() -> Iterator[tuple[str, list[Any]]]:
    received: list[Any] = []

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"  # so that the client keeps its connections from job to job

        def do_POST(self) -> None:
            received.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response(204)
            self.end_headers()

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/", received
        server.shutdown()


@pytest.mark.full
def test_the_examples_own_test_passes_and_leaves_no_jobs(request: pytest.FixtureRequest, tmp_path: Path) -> None:
    with fresh_database("postgres", request, tmp_path) as url:
        command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "examples/fastapi"]
        options = {"cwd": Path(__file__).parents[3], "capture_output": True, "text": True, "timeout": PATIENCE}
        done = subprocess.run(command, env={**os.environ, "DATABASE_URL": url}, check=False, **options)
        assert "1 passed" in done.stdout, done.stdout + done.stderr
        with Rota(url) as app:
            assert app.jobs() == []


@pytest.mark.slow
def test_routes_and_jobs_share_a_pool(request: pytest.FixtureRequest, tmp_path: Path, webhook: tuple[str, list[Any]]) -> None:
    with fresh_database("postgres", request, tmp_path) as url, socket.create_server(("127.0.0.1", 0)) as listener:
        server = subprocess.Popen(
            [sys.executable, "-m", "uvicorn", "examples.fastapi.web:web", "--fd", str(listener.fileno())],
            env={**os.environ, "DATABASE_URL": url, "WEBHOOK_URL": webhook[0], "no_proxy": "127.0.0.1"},
            cwd=Path(__file__).parents[3],
            pass_fds=[listener.fileno()],
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            text=True,
        )
        try:
            with httpx.Client(base_url=f"http://127.0.0.1:{listener.getsockname()[1]}", timeout=60, trust_env=False) as client:
                ids = [client.post("/orders", json={"item": f"tea {n}"}).raise_for_status().json()["id"] for n in range(9)]
                eventually(lambda: all(client.get(f"/orders/{id}").raise_for_status().json()["confirmed"] for id in ids))
                assert client.get("/orders/99").status_code == 404
                assert client.post("/orders", json={"item": "\x00"}).status_code == 422
        finally:
            server.send_signal(signal.SIGINT)
            log = server.communicate(timeout=60)[1]
        with Rota(url) as app:
            assert [(job.status, job.row.attempt) for job in app.jobs()] == [(State.SUCCEEDED, 1)] * 9
    assert sorted(each["item"] for each in webhook[1]) == [f"tea {n}" for n in range(9)]
    assert "Application shutdown complete" in log
    assert "Traceback" not in log
