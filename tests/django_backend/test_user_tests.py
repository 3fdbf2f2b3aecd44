"""A project's own tests pass, never reach its real store, and leave no test database."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest

from django_backend.user_project import PROJECT, backend, python, sqlite
from rota import Rota

TEST = ("-m", "django", "test", "--noinput")
SPAWN = """
import multiprocessing, sys
from django.core.management import execute_from_command_line
multiprocessing.set_start_method("spawn")
execute_from_command_line(["manage.py", *sys.argv[1:]])
"""


@dataclass
class Project:
    folder: Path
    url: str
    settings: dict[str, Any]

    def run(self, *arguments: str) -> str:
        return python(self.folder, *arguments, url=self.url, **self.settings)


@pytest.fixture
def project(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Project]:
    """The project, with one job in its real store. Afterwards that job must be unchanged and still alone."""
    kind = request.param
    if kind == "postgres":
        server = request.getfixturevalue("postgres_server")
        with server.database() as url:
            name = urlsplit(url).path.lstrip("/")
            database = {"ENGINE": "django.db.backends.postgresql", "NAME": name, "USER": "postgres"}
            yield from _watching(Project(tmp_path, url, {"DATABASES": {"default": database | {"HOST": str(server.directory)}}}))
            with server.connect() as admin:
                assert admin.execute("select datname from pg_database where datname like 'test%'").fetchall() == []
        return
    extra = {"TEST": {"NAME": str(tmp_path / "test.db")}} if kind == "sqlite-file" else {}
    url = f"sqlite:///{tmp_path}/real.db"
    settings = {"DATABASES": {"default": sqlite(tmp_path, **extra)}}
    if kind in ("redis-url", "redis-app"):
        url = request.getfixturevalue("redis_server").url(prefix=tmp_path.name[-20:].replace("_", "-"))
        settings["TASKS"] = backend(url=url) if kind == "redis-url" else backend(app="bakery.jobs.app")
    yield from _watching(Project(tmp_path, url, settings))
    assert list(tmp_path.glob("test*.db*")) == []


def _watching(project: Project) -> Iterator[Project]:
    with Rota(project.url) as real:
        job = real.send("bakery.tasks.add", 1, 1)
    yield project
    with Rota(project.url) as real:
        assert [(each.id, each.status) for each in real.jobs()] == [(job.id, "queued")]
        real.delete(job.id)


def _kinds(*kinds: str) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("project", kinds, indirect=True)


@_kinds("sqlite-memory", "postgres", "redis-url", "redis-app")
@pytest.mark.slow
def test_the_projects_tests_pass_under_manage_py_test(project: Project) -> None:
    assert "Ran 16 tests" in project.run(*TEST, "bakery.django_cases")


@_kinds("sqlite-memory", "sqlite-file", "postgres")
@pytest.mark.slow
@pytest.mark.full(unless="postgres")
def test_the_projects_tests_pass_in_parallel(project: Project) -> None:
    assert "Ran 16 tests" in project.run(*TEST, "bakery.django_cases", "--parallel=2")


@_kinds("sqlite-memory")
@pytest.mark.parametrize("options", [[], ["--parallel=2"]], ids=["serial", "parallel"])
@pytest.mark.slow(unless="serial")
def test_no_job_is_left_for_the_next_test(project: Project, options: list[str]) -> None:
    assert "Ran 9 tests" in project.run(*TEST, "bakery.leak_cases", *options)


@_kinds("sqlite-memory")
def test_the_manuals_recipes_run_with_both_kinds_of_task(project: Project) -> None:
    assert "Ran 26 tests" in project.run(*TEST, "bakery.recipe_cases")


@_kinds("postgres")
@pytest.mark.slow
def test_every_way_to_run_jobs_works_in_a_test_case(project: Project) -> None:
    assert "Ran 8 tests" in project.run(*TEST, "bakery.running_cases")


@_kinds("sqlite-file")
@pytest.mark.slow
def test_a_kept_test_database_has_no_jobs_for_the_next_run(project: Project) -> None:
    for options in (["--keepdb"], ["--keepdb", "--reverse"], []):
        assert "Ran 16 tests" in project.run(*TEST, "bakery.django_cases", *options)


@_kinds("redis-url")
@pytest.mark.full
def test_the_projects_tests_pass_in_parallel_with_spawned_processes(project: Project) -> None:
    assert "Ran 16 tests" in project.run("-c", SPAWN, *TEST[2:], "bakery.django_cases", "--parallel=2")


@_kinds("sqlite-file")
@pytest.mark.slow
def test_database_store_refuses_the_real_database(project: Project) -> None:
    assert "Ran 1 test" in project.run(*TEST, "bakery.django_cases.OnlyClassOfItsRun.check_the_real_store_is_not_emptied")


@pytest.mark.skipif(find_spec("pytest_django") is None, reason="runs in the environments of acceptance/test_versions.py")
@_kinds("sqlite-memory", "postgres", "redis-app")
@pytest.mark.slow
def test_the_projects_tests_pass_under_pytest_django(project: Project) -> None:
    (project.folder / "pytest.ini").write_text("[pytest]\n")
    # In their own folder, pytest would import the packages of this suite above them.
    cases, leaks = (shutil.copy(PROJECT / f"bakery/{name}_cases.py", project.folder) for name in ("pytest", "leak"))
    options = ["-c", "pytest.ini", "--noconftest", "--import-mode=importlib", "-p", "no:cacheprovider", "--assert=plain"]
    assert "6 passed" in project.run("-m", "pytest", *options, cases, *(["-n2"] if "postgres" in project.url else []))
    assert "9 passed" in project.run("-m", "pytest", *options, leaks)


LOCAL_BACKENDS = """
from datetime import timedelta
import django, pytest
django.setup()
from rota.django.framework import exception, task_backends
from rota.django.testing import drain
from rota.errors import ConfigError
from bakery.tasks import task

options = {} if django.VERSION[:2] == (6, 0) else {"concurrency": 2, "rate": "1/h", "max_attempts": 3, "timeout": 5}

@task(**options)
def double(number):
    return number * 2

print(double.using(key="once").enqueue(2).return_value)
result = double.using(backend="dummy", run_after=timedelta(hours=1), max_attempts=1).enqueue(3)
print(result.status, [each.args for each in task_backends["dummy"].results])

def triple(number): ...

if options:
    with pytest.raises(exception("InvalidTask"), match="rate"):
        task(rate="often")(triple)
with pytest.raises(ConfigError, match="outside a test run"):
    drain()
"""


@pytest.mark.slow
def test_the_immediate_and_dummy_backends_accept_rotas_options(tmp_path: Path) -> None:
    tasks = backend("ImmediateBackend") | {"dummy": {"BACKEND": "rota.django.DummyBackend"}}
    assert python(tmp_path, "-c", LOCAL_BACKENDS, DATABASES={"default": sqlite(tmp_path)}, TASKS=tasks) == "4\nREADY [[3]]\n"
    assert list(tmp_path.iterdir()) == []
