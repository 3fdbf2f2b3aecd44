"""Six worker processes share a task's concurrency limit, whether the decorator or the settings declare it."""

from __future__ import annotations

from itertools import accumulate
from pathlib import Path

import pytest
from psycopg.conninfo import conninfo_to_dict

from django_backend.acceptance.projects import Project
from support import django_environments
from support.stores import fresh_database, kinds
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(django_environments.FETCHING)]

PROCESSES, JOBS = 6, 24
LIMITS = {"unlimited": PROCESSES, "by_decorator": 2, "by_settings": 2}
"""The unlimited task goes first and shows that all six processes are taking jobs."""
TASKS = """
import time
from pathlib import Path

from django.tasks import task


def record(name, together):
    '''Log a start and an end. The first jobs wait for each other, which shows that `together` can run at once.'''
    log = Path(f"{name}.log")
    with log.open("a", buffering=1) as file:
        file.write("+1\\n")
        while log.read_text().count("+") < together:
            time.sleep(0.01)
        time.sleep(0.1)
        file.write("-1\\n")


@task(concurrency=2)
def by_decorator():
    record("by_decorator", 2)


@task
def by_settings():
    record("by_settings", 2)


@task
def unlimited():
    record("unlimited", 6)
"""


@pytest.mark.parametrize("store", kinds("postgres", "sqlite", "redis"))
@pytest.mark.full
def test_six_processes_never_exceed_a_limit_of_two(store: str, request: pytest.FixtureRequest, tmp_path: Path) -> None:
    project = Project(django_environments.python("django-6.1"), tmp_path)
    project.run("django-admin", "startproject", "shop", ".")
    project.append("shop/tasks.py", TASKS)
    with fresh_database(store, request, tmp_path) as url:
        project.append("shop/settings.py", _settings(store, url))
        project.manage("migrate")
        # With one slot each, jobs that overlap are in different processes.
        with project.workers(PROCESSES, "--concurrency", "1"):
            for name, limit in LIMITS.items():
                project.shell(f"from shop.tasks import {name}\nfor _ in range({JOBS}): {name}.enqueue()")
                log = tmp_path / f"{name}.log"
                eventually(lambda log=log: log.read_text().count("-") == JOBS)
                assert max(accumulate(map(int, log.read_text().split()))) == limit, name


def _settings(store: str, url: str) -> str:
    options: dict[str, object] = {"tasks": {"shop.tasks.by_settings": {"concurrency": 2}}}
    database = {"OPTIONS": {"transaction_mode": "IMMEDIATE", "timeout": 20}}
    if store == "postgres":
        given = conninfo_to_dict(url)
        database = {
            "ENGINE": "django.db.backends.postgresql",
            "NAME": given["dbname"],
            "USER": given["user"],
            "HOST": given["host"],
        }
    elif store == "redis":
        options["url"] = url
    tasks = {"default": {"BACKEND": "rota.django.RotaBackend", "OPTIONS": options}}
    return f"INSTALLED_APPS += ['rota.django', 'shop']\nTASKS = {tasks!r}\nDATABASES['default'].update({database!r})\n"
