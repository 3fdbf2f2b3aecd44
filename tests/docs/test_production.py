"""The page "Go to production" works: its files are built and its Compose services run as processes, without containers.

A virtual environment stands in for the image, and a server of the tests for the service `db`. The services' commands and
variables are the page's, except that every host is 127.0.0.1 and every port is a free one.
"""

from __future__ import annotations

import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, closing
from graphlib import TopologicalSorter
from pathlib import Path
from typing import Any

import httpx
import psycopg
import pytest
import yaml
from psycopg.sql import SQL, Identifier

from docs.reader import DOCS, Reader
from rota import Rota
from support.patience import PATIENCE
from support.postgres_servers import BIN, PostgresServer
from support.redis_servers import free_port
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]  # it installs packages

PAGE = (DOCS / "getting-started" / "production.md").read_text("utf-8")
FILES = dict(re.findall(r"(?ms)^```\w+\n# (\S+)\n(.*?)^```", PAGE))
COMMANDS = re.findall(r"(?m)^\$ (.*)", PAGE)
COMPOSE = yaml.safe_load(FILES["compose.yaml"])
SERVICES = COMPOSE["services"]


def test_an_order_becomes_a_finished_job_that_the_dashboard_shows(deployment: Deployment) -> None:
    deployment.up()
    [curl] = [command for command in COMMANDS if command.startswith("curl -X POST ")]
    orders = deployment.published(curl.split()[-1])
    dashboard = deployment.published(re.findall(r"open `(http://\S+)`", PAGE)[0])
    with Rota(deployment.database_url, migrate=False) as app, httpx.Client(trust_env=False, timeout=PATIENCE) as client:
        eventually(lambda: len(app.workers()) == 2)
        eventually(lambda: client.get(orders))
        job = app.get(client.post(orders).raise_for_status().json()["job"])
        eventually(lambda: job.refresh().status == "succeeded")

        page, login = f"{dashboard}/jobs/{job.id}", ("ada", deployment.secrets["DASHBOARD_PASSWORD"])
        eventually(lambda: "receipt for order 1" in client.get(page, auth=login).raise_for_status().text)
        assert client.get(page).status_code == 401
        assert client.get(page, auth=("ada", "wrong")).status_code == 401

        assert deployment.stop("worker") == [0, 0]
        assert app.workers() == []
    assert deployment.stop("web") == deployment.stop("dashboard") == [0]


def test_the_services_start_after_the_migration_and_restart() -> None:
    migrated = {"migrate": {"condition": "service_completed_successfully"}}
    assert {name: (service.get("depends_on"), service["restart"]) for name, service in SERVICES.items()} == {
        "db": (None, "unless-stopped"),
        "migrate": ({"db": {"condition": "service_healthy"}}, "no"),
        **dict.fromkeys(("web", "worker", "dashboard"), (migrated, "unless-stopped")),
    }


def test_the_grace_period_outlasts_a_workers_shutdown() -> None:
    [timeout] = re.findall(r"--shutdown-timeout (\d+)", SERVICES["worker"]["command"])
    assert int(SERVICES["worker"]["stop_grace_period"].removesuffix("s")) >= int(timeout) + 15


def test_the_database_is_in_a_named_volume() -> None:
    [volume] = COMPOSE["volumes"]
    # Images before version 18 keep their data in a volume of their own below this path.
    assert (SERVICES["db"]["image"], SERVICES["db"]["volumes"]) == ("postgres:18", [f"{volume}:/var/lib/postgresql"])


def test_no_password_is_in_the_file_and_no_port_is_public() -> None:
    for service in SERVICES.values():
        assert all(port.startswith("127.0.0.1:") for port in service.get("ports", []))
        assert all(re.fullmatch(r"\$\{\w+:\?\}", value) for name, value in service["environment"].items() if "PASSWORD" in name)


@pytest.fixture
def deployment(tmp_path: Path) -> Iterator[Deployment]:
    project, image = tmp_path / "project", tmp_path / "image"
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("ROTA_", "PG", "PYTHON"))}
    subprocess.run([sys.executable, "-m", "venv", tmp_path / "venv"], check=True)
    # The tests' own environment is off the path, so that a missing dependency shows.
    others = [folder for folder in os.get_exec_path() if Path(folder) != Path(sys.prefix, "bin")]
    environment |= {"PATH": os.pathsep.join([str(tmp_path / "venv" / "bin"), *others]), "PIP_COMPILE": "0"}
    write_project(project, environment)
    variables = build_image(project, image, environment)
    secrets = dict(line.split("=", 1) for line in (project / ".env").read_text().splitlines())
    with ExitStack() as stack:
        yield Deployment(image, {"PATH": environment["PATH"], **variables}, secrets, stack)


def write_project(project: Path, environment: dict[str, str]) -> None:
    """Save the tutorial's code as its last step leaves it, and follow the page's steps before it starts Compose."""
    project.mkdir()
    reader = Reader(project, environment)
    for block in re.findall(r"(?ms)^```python\n(.*?)^```", (DOCS / "getting-started" / "tutorial.md").read_text("utf-8")):
        reader.save(block)
    for command in COMMANDS[: COMMANDS.index("docker compose up --build --detach")]:
        reader.type(command, [])
    for name, text in FILES.items():
        (project / name).write_text(text)
    web, tasks = project / "shop" / "web.py", project / "shop" / "tasks.py"
    [(old, new)] = re.findall(r"Change `(.*?)` to `(.*?)` in `shop/web\.py`", PAGE)
    web.write_text(web.read_text().replace(old, new))
    [app] = re.findall(r"(?m)^app = .*", PAGE)
    tasks.write_text(re.sub(r"(?m)^app = .*", app, tasks.read_text()))


def build_image(project: Path, image: Path, environment: dict[str, str]) -> dict[str, str]:
    """Follow the Dockerfile in the folder `image`, and return the variables that it sets."""
    image.mkdir()
    variables: dict[str, str] = {}
    for line in FILES["Dockerfile"].splitlines():
        match line.split():
            case ["COPY", source, target]:
                copy = shutil.copytree if (project / source).is_dir() else shutil.copy
                copy(project / source, image / target)
            case ["RUN", *_]:
                subprocess.run(["sh", "-c", line.removeprefix("RUN ")], cwd=image, env=environment, check=True)
            case ["ENV", *pairs]:
                variables |= dict(pair.split("=", 1) for pair in pairs)
            case [instruction, *_]:
                assert instruction in {"FROM", "WORKDIR", "USER"}
    assert not (image / ".env").exists()
    return variables


class Deployment:
    """Runs the services as Compose would. `stack` ends them."""

    def __init__(self, image: Path, variables: dict[str, str], secrets: dict[str, str], stack: ExitStack) -> None:
        self.image = image
        self.variables = variables
        self.secrets = secrets
        self.stack = stack
        self.database_port = free_port()
        self.database_url = ""
        self.ports: dict[str, int] = {}
        """The port that stands in for each published one."""
        self.processes: dict[str, list[subprocess.Popen[bytes]]] = {}

    def up(self) -> None:
        dependencies = {name: service.get("depends_on", {}) for name, service in SERVICES.items()}
        for name in TopologicalSorter(dependencies).static_order():
            for other, wanted in dependencies[name].items():
                self._wait_for(other, wanted["condition"])
            if name == "db":
                self._start_database(self._environment(SERVICES[name]))
            else:
                replicas = SERVICES[name].get("deploy", {}).get("replicas", 1)
                self.processes[name] = [self._start(SERVICES[name]) for _ in range(replicas)]

    def published(self, url: str) -> str:
        """Return the address that stands in for one on the page."""
        [(port, path)] = re.findall(r"^http://127\.0\.0\.1:(\d+)(/.*|)$", url)
        return f"http://127.0.0.1:{self.ports[port]}{path}"

    def stop(self, name: str) -> list[int]:
        """Send SIGTERM to the first process of each replica, and return their exit statuses."""
        for process in self.processes[name]:
            assert process.poll() is None, f"{name} has exited by itself"
            process.terminate()
        return [process.wait(PATIENCE) for process in self.processes[name]]

    def _wait_for(self, name: str, condition: str) -> None:
        if condition == "service_healthy":
            check = ["/bin/sh", "-c", SERVICES[name]["healthcheck"]["test"]]
            environment = {"PATH": str(BIN), "PGPORT": str(self.database_port)}
            eventually(lambda: subprocess.call(check, env=environment) == 0)
        elif condition == "service_completed_successfully":
            assert [process.wait(PATIENCE) for process in self.processes[name]] == [0]

    def _environment(self, service: dict[str, Any]) -> dict[str, str]:
        return {
            name: re.sub(r"\$\{(\w+):\?\}", lambda found: self.secrets[found[1]], value)
            for name, value in service["environment"].items()
        }

    def _start_database(self, environment: dict[str, str]) -> None:
        """Like the image, create a user and a database of the same name, and ask for a password over TCP."""
        server = self.stack.enter_context(closing(PostgresServer(listen_addresses="127.0.0.1", port=str(self.database_port))))
        (server.data / "pg_hba.conf").write_text("local all all trust\nhost all all 127.0.0.1/32 scram-sha-256\n")
        server.start()
        user, password = environment["POSTGRES_USER"], environment["POSTGRES_PASSWORD"]
        with psycopg.connect(server.url(port=str(self.database_port)), autocommit=True) as admin:
            admin.execute(SQL("create user {} password {}").format(Identifier(user), password))
            admin.execute(SQL("create database {0} owner {0}").format(Identifier(user)))
        self.database_url = server.url(user, port=str(self.database_port))

    def _start(self, service: dict[str, Any]) -> subprocess.Popen[bytes]:
        command = service["command"]
        environment = self.variables | self._environment(service)
        assert "@db:5432/" in environment["ROTA_URL"]
        environment["ROTA_URL"] = environment["ROTA_URL"].replace("@db:5432/", f"@127.0.0.1:{self.database_port}/")
        for mapping in service.get("ports", []):
            *_, published, inner = mapping.split(":")
            assert "0.0.0.0" in command, "a published port does not reach a container's loopback"
            assert inner in command, "the service does not listen on the published port"
            self.ports[published] = free_port()
            command = command.replace(inner, str(self.ports[published]))
        words = shlex.split(command.replace("0.0.0.0", "127.0.0.1"))
        process = self.stack.enter_context(subprocess.Popen(words, cwd=self.image, env=environment, start_new_session=True))
        self.stack.callback(kill_group, process)
        return process


def kill_group(process: subprocess.Popen[bytes]) -> None:
    if process.poll() is None:
        os.killpg(process.pid, signal.SIGKILL)
