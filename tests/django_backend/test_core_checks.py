"""The system checks, and management commands in a project whose settings are wrong or whose store is missing."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import django
import pytest

from django_backend.core_project import Project, database_of

pytestmark = pytest.mark.slow


def test_checks_name_each_mistake(tmp_path: Path) -> None:
    options = {
        "shedules": {},
        "timeout": 30,
        "imports": ["shop.missing"],
        "defaults": {"retries": 3},
        "worker": {"threads": 2},
        "tasks": {
            "shop.tasks.echo": {"concurency": 2},
            "shop.tasks.flaky": {"rate": "often"},
            "shop.tasks.meet": 2,
            "shop.tasks.missing": {},
            "shop.models.Order": {},
            "shop.tasks.plain": {},
        },
        "schedules": {
            "never": {"task": "shop.tasks.echo", "cron": "61 * * * *"},
            "misfit": {"task": "shop.tasks.count_orders", "cron": "@daily", "args": [1]},
            "nameless": {"cron": "@daily"},
        },
    }
    database = {"ENGINE": "django.db.backends.sqlite3", "NAME": str(tmp_path / "site.db")}
    pooled = {"ENGINE": "django.db.backends.postgresql", "NAME": "x", "HOST": str(tmp_path), "OPTIONS": {"pool": True}}
    project = Project(tmp_path, database, options, databases={"pooled": pooled})
    lines = project.manage("check", "--tag", "rota", status=1).splitlines()
    expected = [
        ("E001", "'shedules': did you mean 'schedules'?"),
        ("E001", "['timeout'] is an option of a task: to set it for all, move it into"),
        ("E001", "'retries'"),
        ("E001", "'threads'"),
        ("E001", "'concurency': did you mean 'concurrency'?"),
        ("E001", "['shop.tasks.flaky'] is invalid"),
        ("E001", "['shop.tasks.meet'] is invalid"),
        ("E001", "['never'] is invalid"),
        ("E001", "['misfit'] is invalid"),
        ("E002", "'shop.missing'"),
        ("E002", "'shop.tasks.missing', which cannot be imported"),
        ("E002", "'shop.models.Order', which is not a task"),
        ("E002", "'shop.tasks.plain', which is a plain Rota task"),
        ("E002", "['nameless'] names no task"),
        ("W001", "holds 4 connections, but a worker runs 8"),
        ("W002", "deferred transactions"),
    ]
    assert [each for each in expected if not any(f"rota.{each[0]}" in line and each[1] in line for line in lines)] == []
    assert sum("(rota." in line for line in lines) == len(expected)
    assert "did you mean 'schedules'?" in project.manage("rota", "worker", status=1)
    assert not (tmp_path / "site.db").exists()


def test_checks_find_mistakes_that_would_otherwise_show_late_or_never(tmp_path: Path) -> None:
    options = {
        "store": {"shema": "jobs"},
        "defaults": {"rate": "10/fortnight"},
        "worker": {"concurrency": "four", "lease": "soon", "poll": 2, "queues": ["mail"], "reload": True},
    }
    project = Project(tmp_path, database_of(f"sqlite:///{tmp_path / 'site.db'}"), options, ROTA_MAILER="shop.mailer")
    project.settings["TASKS"]["default"] |= {"SCHEDULES": {}, "queues": [], "OF_A_SUBCLASS": 1}
    output = project.manage("check", "--tag", "rota", status=1)
    expected = [
        "['store'] is invalid",
        "['defaults'] is invalid",
        "['worker']['concurrency'] is invalid: 'four'",
        "['worker']['lease'] is invalid",
        "(rota.E002) ROTA_MAILER names 'shop.mailer', which cannot be imported",
        "'SCHEDULES', which Django ignores: move it into 'OPTIONS' as 'schedules'",
        "'queues', which Django ignores: write 'QUEUES'",
    ]
    assert [each for each in expected if each not in output] == []
    assert output.count("(rota.") == len(expected)
    assert not (tmp_path / "site.db").exists()


def test_a_timeout_among_the_stores_options_is_refused(tmp_path: Path) -> None:
    options = {"url": "memory://", "store": {"timeout": 5}, "defaults": {"version": 2}}
    output = Project(tmp_path, database_of(f"sqlite:///{tmp_path / 'site.db'}"), options).manage("check", status=1)
    assert ("`defaults`" in output, "reply_timeout" in output, output.count("(rota.")) == (True, True, 1)


def test_other_databases_need_a_url(tmp_path: Path) -> None:
    output = Project(tmp_path, {"ENGINE": "django.db.backends.dummy"}, {"keep_failed": "long"}).manage("check", status=1)
    assert "(rota.E001) TASKS['default']['OPTIONS'] is invalid: keep_failed" in output
    assert "rota.E003" in output
    assert "Set TASKS['default']['OPTIONS']['url']" in output


def test_migrate_does_not_need_a_store_that_is_elsewhere(tmp_path: Path) -> None:
    options = {"url": f"unix://{tmp_path}/missing.sock", "schedules": {"daily": {"task": "shop.tasks.echo", "cron": "@daily"}}}
    project = Project(tmp_path, database_of(f"sqlite:///{tmp_path / 'site.db'}"), options)
    assert "rota." not in project.manage("migrate")
    assert "Usage: manage.py rota worker" in project.manage("rota", "worker", "--help", "--settings", "site_settings")


def test_a_schedules_queue_must_be_in_queues(tmp_path: Path) -> None:
    def alias(schedules: dict[str, dict[str, Any]], **params: list[str]) -> dict[str, object]:
        entries = {name: {"task": "shop.tasks.echo", "cron": "@daily", **entry} for name, entry in schedules.items()}
        return {"BACKEND": "rota.django.RotaBackend", "OPTIONS": {"schedules": entries}, **params}

    plain = {"task": "shop.periodic.tick"}
    tasks = {
        "default": alias(
            {"good": {"queue_name": "mail"}, "own": {}, "typo": {"queue_name": "mial"}}, QUEUES=["mail", "default"]
        ),
        "reports": alias({"inherited": {}, "plain": plain, "moved": {**plain, "queue_name": "mail"}}, QUEUES=["reports"]),
        "unset": alias({"own": {}, "other": {"queue_name": "mail"}}),
        "open": alias({"any": {"queue_name": "mail"}}, QUEUES=[]),
    }
    project = Project(tmp_path, database_of(f"sqlite:///{tmp_path / 'site.db'}"), TASKS=tasks)
    output = project.manage("check", status=1)
    expected = [
        "TASKS['default']['OPTIONS']['schedules']['typo']['queue_name'] is 'mial', which is not in TASKS['default']['QUEUES']",
        "TASKS['reports']['OPTIONS']['schedules']['inherited'] uses its task's queue 'default'",
        "TASKS['reports']['OPTIONS']['schedules']['moved']['queue_name'] is 'mail'",
        "TASKS['unset']['OPTIONS']['schedules']['other']['queue_name'] is 'mail'",
    ]
    assert [each for each in expected if f"(rota.E004) {each}" not in output] == []
    assert "TASKS['unset']['QUEUES'] ('default' if it is not set)" in output
    assert output.count("(rota.") == len(expected)


@pytest.mark.parametrize(
    ("settings", "warnings"),
    [
        pytest.param({"INSTALLED_APPS": ["shop"]}, 1, id="missing"),
        pytest.param({"INSTALLED_APPS": ["shop"], "SILENCED_SYSTEM_CHECKS": ["rota.W003"]}, 0, id="silenced"),
        pytest.param({"INSTALLED_APPS": ["shop", "rota.django.apps.RotaConfig"]}, 0, id="installed"),
    ],
)
def test_a_missing_app_is_logged_once_and_jobs_are_stored(tmp_path: Path, settings: dict[str, Any], warnings: int) -> None:
    project = Project(tmp_path, database_of(f"sqlite:///{tmp_path / 'site.db'}"), **settings)
    program = "from shop.tasks import echo; print([echo.get_result(echo.enqueue(n).id).args for n in (1, 2)])"
    output = project.manage("shell", "-c", program)
    assert "[[1], [2]]" in output
    assert output.count("(rota.W003)") == output.count("Add 'rota.django' to INSTALLED_APPS") == warnings


def test_a_missing_app_is_a_system_check_warning(tmp_path: Path) -> None:
    framework = "django.tasks" if django.VERSION >= (6, 0) else "django_tasks"
    project = Project(tmp_path, database_of(f"sqlite:///{tmp_path / 'site.db'}"), INSTALLED_APPS=[framework, "shop"])
    output = project.manage("check")
    assert "?: (rota.W003) TASKS['default'] uses Rota, but 'rota.django' is not in INSTALLED_APPS" in output
    assert "`manage.py rota`" in output
    assert "`manage.py migrate`" in output


def test_a_relative_sqlite_path_gets_a_warning(tmp_path: Path) -> None:
    project = Project(tmp_path, database_of(f"sqlite:///{tmp_path / 'site.db'}"), {"url": "sqlite:///jobs.db"})
    assert "(rota.W004) TASKS['default']['OPTIONS']['url'] is a relative path" in project.manage("check")
