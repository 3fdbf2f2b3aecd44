"""Rota works on every store with the lowest versions of its dependencies and extras that pyproject.toml allows."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from packaging.requirements import Requirement
from packaging.version import Version

from support.django_environments import UV
from support.stores import fresh_url
from support.workers import eventually

ROOT = Path(__file__).parent.parent
EXTRAS = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]["optional-dependencies"]
del EXTRAS["pydantic-ai"]  # it needs a newer OpenTelemetry than the lowest of `tracing`
[TRACING] = EXTRAS["tracing"]
TRACING_BOUND = TRACING.partition(">=")[2]
pytestmark = [pytest.mark.full, pytest.mark.timeout(600)]


def run(*command: str | Path, **options: Any) -> str:
    """Run a command that must succeed, and return its standard output."""
    done = subprocess.run(command, capture_output=True, text=True, check=False, **options)
    assert done.returncode == 0, f"{command} exited with {done.returncode}:\n{done.stdout}\n{done.stderr}"
    return done.stdout


@pytest.fixture(scope="session")
def environment(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """The `bin` directory of a new virtual environment with Rota, these extras and nothing else."""
    folder = tmp_path_factory.mktemp("lowest")
    run(*UV, "venv", "--python", sys.executable, folder)
    # Only requirements that uv reads from the file count as direct: those of a package to install get their highest versions.
    install = (*UV, "pip", "install", "--python", folder / "bin" / "python")
    extras = [f"--extra={name}" for name in EXTRAS]
    run(*install, "--resolution", "lowest-direct", *extras, "--requirements", ROOT / "pyproject.toml", cwd=folder)
    run(*install, "--no-deps", ROOT, cwd=folder)
    yield folder / "bin"
    shutil.rmtree(folder)


@dataclass
class Project:
    """A directory with the app `shop`, whose commands run in the environment."""

    programs: Path
    folder: Path
    url: str

    @property
    def options(self) -> dict[str, Any]:
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "ROTA_"))}
        return {"cwd": self.folder, "env": inherited | {"SHOP_STORE": self.url, "ROTA_APP": "shop:app"}}

    def python(self, code: str) -> str:
        return run(self.programs / "python", "-c", code, **self.options)

    def rota(self, *arguments: str) -> str:
        return run(self.programs / "rota", *arguments, **self.options)

    def jobs(self, task: str, status: str) -> list[str]:
        found = json.loads(self.rota("jobs", "--task", f"shop.{task}", "--status", status, "--json"))
        return [job["id"] for job in found["jobs"]]

    @contextmanager
    def worker(self, *arguments: str) -> Iterator[Path]:
        """Run `rota worker`, which must shut down cleanly at the end, and yield the path of its log."""
        log = self.folder / "worker.log"
        with log.open("w") as output:
            command = [self.programs / "rota", "worker", *arguments]
            process = subprocess.Popen(command, stdout=output, stderr=output, **self.options)
        try:
            yield log
            process.terminate()
            assert process.wait(60) == 0
        finally:
            process.kill()
            process.wait()
            print(log.read_text())


@pytest.fixture
def project(environment: Path, request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Project]:
    shutil.copy(ROOT / "tests" / "smoke" / "shop.py", tmp_path)
    with fresh_url(request.param, request, tmp_path) as url:
        yield Project(environment, tmp_path, url)


def test_each_installed_version_is_at_its_lower_bound(environment: Path) -> None:
    declared = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    extras = [line for lines in EXTRAS.values() for line in lines]
    for requirement in map(Requirement, [*declared["dependencies"], *extras]):
        if requirement.name == "rota" or (requirement.marker and not requirement.marker.evaluate()):
            continue
        bounds = [Version(each.version) for each in requirement.specifier if each.operator == ">="]
        assert bounds, f"{requirement} has no lower bound"
        code = f"from importlib.metadata import version; print(version({requirement.name!r}))"
        installed = Version(run(environment / "python", "-I", "-c", code))
        # The patch level may be higher: some first releases cannot be installed.
        assert (installed.major, installed.minor) == (bounds[0].major, bounds[0].minor), requirement


@pytest.mark.parametrize("project", ["sqlite", "postgres", "redis"], indirect=True)
def test_jobs_run_and_commands_work(project: Project) -> None:
    project.rota("migrate")
    with project.worker("--name", "smoke"):
        assert json.loads(project.python("import shop; shop.main()")) == {
            "daily": True,
            "sums": [10, 11, 12],
            "greeting": "Hello, Ada",
            "overlaps": 0,
            "accepted": ["ada@xn--bcher-kva.example"],
            "subjects": ["Grüße"],
        }
        eventually(lambda: project.jobs("tick", "succeeded"))
        [failed] = eventually(lambda: project.jobs("broken", "failed"))
        assert len(project.jobs("daily", "succeeded")) == 1, "the rate limit holds the second job back"
        assert "smoke" in project.rota("workers")
        assert "mail" in project.rota("top", "--once")
        project.rota("check")
    assert "out of stock" in project.rota("jobs", "show", failed)
    if project.url.startswith("sqlite"):  # the rest exercises Click and Rich, and needs no other driver
        _manage(project, failed)


def _manage(project: Project, failed: str) -> None:
    project.rota("jobs", "retry", failed)
    assert project.jobs("broken", "queued") == [failed]
    project.rota("send", "shop.greet", "Bo", "--delay", "1h")
    [sent] = project.jobs("greet", "scheduled")
    project.rota("jobs", "cancel", sent)
    assert "cancelled" in project.rota("jobs", "--task", "shop.greet")
    project.rota("limits", "set", "partner", "5/s")
    assert "5/s" in project.rota("limits")
    project.rota("queues", "pause", "mail")
    queues = json.loads(project.rota("queues", "--json"))["queues"]
    assert [queue["name"] for queue in queues if queue["paused"]] == ["mail"]
    assert "tick" in project.rota("schedules")
    assert "default" in project.rota("stats")
    project.rota("purge", "--succeeded", "0s", "--yes")
    assert project.jobs("total", "succeeded") == []


@pytest.mark.parametrize(
    ("version", "logged"),
    [
        (TRACING_BOUND, "logger_provider needs OpenTelemetry 1.38 or newer"),
        ("1.38", "logged messaging.process.exception"),
    ],
)
def test_tracing_works_with_an_older_sdk(environment: Path, tmp_path: Path, version: str, logged: str) -> None:
    python = environment / "python"
    run(*UV, "pip", "install", "--python", python, "--target", tmp_path, f"opentelemetry-sdk=={version}")
    output = run(python, ROOT / "tests" / "smoke" / "traced.py", env=os.environ | {"PYTHONPATH": str(tmp_path)})
    assert "send default: UNSET, 0 links, []\nprocess default: ERROR, 1 links, ['exception']\n" in output
    assert logged in output


@pytest.mark.parametrize("project", ["sqlite"], indirect=True)
def test_time_zones_need_no_database_of_the_system(project: Project) -> None:
    assert project.python("import zoneinfo; zoneinfo.reset_tzpath([]); import shop; print('loaded')") == "loaded\n"


@pytest.mark.parametrize("project", ["sqlite"], indirect=True)
def test_the_worker_reloads_changed_code(project: Project) -> None:
    source = project.folder / "shop.py"
    greet = "import shop; print(shop.greet.enqueue('Ada').wait(60).result())"
    with project.worker("--reload"):
        assert project.python(greet) == "Hello, Ada\n"
        source.write_text(source.read_text().replace("Hello, ", "Welcome, "))
        eventually(lambda: project.python(greet) == "Welcome, Ada\n")


@pytest.mark.parametrize("project", ["sqlite"], indirect=True)
def test_help_and_usage_errors_are_shown(project: Project) -> None:
    assert "Inspect and manage:" in project.rota("--help")
    assert "--concurrency" in project.rota("worker", "--help")
    command = [project.programs / "rota", "jobs", "--status", "unknown"]
    done = subprocess.run(command, capture_output=True, text=True, check=False, **project.options)
    assert done.returncode == 2
    assert "'unknown' is not one of" in done.stderr
