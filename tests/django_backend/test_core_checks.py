"""The system checks, and management commands in a project whose settings are wrong or whose store is missing."""

from __future__ import annotations

from pathlib import Path

from django_backend.core_project import Project, database_of


def test_checks_name_each_mistake(tmp_path: Path) -> None:
    options = {
        "shedules": {},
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
