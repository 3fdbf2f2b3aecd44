"""Requests that Schemathesis generates from the OpenAPI document get no 500, and no response that contradicts it."""

import json
import os
import socket
import subprocess
import sys
import threading
from contextlib import contextmanager

import pytest
import uvicorn

from http_api.catalog import declare
from rota import Rota
from rota.http import Api, Grant

pytestmark = [pytest.mark.full, pytest.mark.timeout(900)]

EXAMPLES = os.environ.get("ROTA_API_EXAMPLES", "5")
CHECKS = "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance"
# Requests name jobs that exist, so that they get past the 404. A GET names one that has succeeded, so that it does not wait.
CONFIG = """
request-timeout = 120
suppress-health-check = ["all"]

[dictionaries.jobs]
values = {ids}

[[operations]]
include-path-regex = "^/v1/jobs/[{{]id[}}](/events)?$"
parameters = {{ "path.id" = "{ended}" }}

[[operations]]
include-path-regex = "/(cancel|retry|signals/.*)$"
parameters = {{ "path.id" = {{ dictionary = "jobs", probability = 0.8 }} }}
"""


@contextmanager
def served(api):
    server = uvicorn.Server(uvicorn.Config(api, log_config=None, access_log=False, ws="none", timeout_graceful_shutdown=1))
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        thread = threading.Thread(target=server.run, args=([listener],))
        url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        thread.start()
        try:
            yield url
        finally:
            server.should_exit = True
            thread.join()


def test_generated_requests_get_documented_responses(store_url, tmp_path):
    with Rota(store_url) as app:
        declare(app)
        ended = app.send("spread", 1, token=2)
        app.drain()
        ids = [app.send("undeclared").id for _ in range(3)]
        (tmp_path / "schemathesis.toml").write_text(CONFIG.format(ids=json.dumps(ids), ended=ended.id))
        with served(Api(app, authorize=lambda request: Grant("ada"))) as url:
            options = ("--checks", CHECKS, "--max-examples", EXAMPLES, "--phases", "fuzzing", "--generation-deterministic")
            command = [sys.executable, "-m", "schemathesis.cli", "run", f"{url}/openapi.json", *options, "--no-color"]
            run = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
        assert run.returncode == 0, run.stdout + run.stderr
        assert len(app.jobs()) > len(ids) + 1
