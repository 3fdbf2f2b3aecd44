"""Clients that are generated from the OpenAPI document enqueue jobs and read them."""

import os
import subprocess
import sys
from pathlib import Path

import httpx
import pytest

from http_api.catalog import declare
from http_api.test_schemathesis import served
from rota import Rota
from rota.http import Api, Grant
from support.django_environments import UV

pytestmark = [pytest.mark.full, pytest.mark.timeout(600)]

PYTHON = """
import importlib, pkgutil, sys
import made
from made.api.default import enqueue_resize, get_job
from made.models import CallOptions, Crop, ResizeCallByName, ResizeCallByNameKwargs, Size

for module in pkgutil.walk_packages(made.__path__, "made."):
    importlib.import_module(module.name)
client = made.AuthenticatedClient(sys.argv[1], "token", httpx_args={"trust_env": False})
kwargs = ResizeCallByNameKwargs(path="a.png", size=Size.SMALL, crop=Crop(left_edge=3))
job = enqueue_resize.sync(client=client, body=ResizeCallByName(kwargs=kwargs, options=CallOptions(priority=4, timeout="1m")))
assert get_job.sync(job.id, client=client).priority == 4
assert len(enqueue_resize.sync(client=client, body=[ResizeCallByName(kwargs=kwargs)] * 2)) == 2
"""
TYPESCRIPT = """
import createClient from "openapi-fetch";
import type { paths } from "./api.d.ts";

declare const process: { argv: string[] };
const client = createClient<paths>({ baseUrl: process.argv[2] });
const kwargs = { path: "a.png", size: "small", crop: { leftEdge: 3 } } as const;
const { data } = await client.POST("/v1/tasks/resize/jobs", { body: { kwargs, options: { priority: 4, timeout: "1m" } } });
if (!data || Array.isArray(data)) throw new Error("no job");
const job = await client.GET("/v1/jobs/{id}", { params: { path: { id: data.id } } });
if (job.data?.priority !== 4) throw new Error("another job");
await client.POST("/v1/tasks/resize/jobs", { body: [{ kwargs }, { args: ["a.png", "small", { leftEdge: 3 }] }] });
// @ts-expect-error: the size is not one of the enum
await client.POST("/v1/tasks/resize/jobs", { body: { kwargs: { path: "a.png", size: "huge" } } });
"""


@pytest.fixture
def url(tmp_path):
    """The address of an API, whose document is in `api.json`. The test must enqueue three jobs."""
    with Rota(f"sqlite:///{tmp_path}/jobs.db") as app:
        declare(app)
        grant = Grant("ada", tasks=[name for name in app.tasks if name.isidentifier() or name == "a.b"])
        with served(Api(app, authorize=lambda request: grant)) as url:
            (tmp_path / "api.json").write_bytes(httpx.get(f"{url}/openapi.json", trust_env=False).content)
            yield url
        app.drain()
        assert [job.to_dict()["result"] for job in app.jobs()] == [{"leftEdge": 3}] * 3


def run(folder, *command):
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    done = subprocess.run(command, cwd=folder, env=os.environ | {"PATH": path}, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_a_generated_python_client_works(url, tmp_path):
    python = tmp_path / "venv" / "bin" / "python"
    run(tmp_path, *UV, "venv", "--python", sys.executable, "venv")
    run(tmp_path, *UV, "pip", "install", "--python", python, "openapi-python-client==0.29.1")
    options = ("--path", "api.json", "--output-path", "made", "--meta", "none", "--fail-on-warning")
    (tmp_path / "config.json").write_text('{"post_hooks": []}')
    run(tmp_path, python, "-m", "openapi_python_client", "generate", *options, "--config", "config.json")
    run(tmp_path, python, "-c", PYTHON, url)


def test_a_generated_typescript_client_works(url, tmp_path):
    (tmp_path / "package.json").write_text('{"type": "module"}')
    (tmp_path / "use.ts").write_text(TYPESCRIPT)
    run(tmp_path, "npm", "install", "--no-audit", "--ignore-scripts", "openapi-typescript@7", "openapi-fetch@0", "typescript@5")
    run(tmp_path, "node", "node_modules/.bin/openapi-typescript", "api.json", "--output", "api.d.ts")
    run(tmp_path, "node", "node_modules/.bin/tsc", "--strict", "--target", "es2022", "--module", "nodenext", "use.ts")
    run(tmp_path, "node", "use.js", url)
