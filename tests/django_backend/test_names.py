"""Rota does not shadow the project's names, accepts Django's flags, and explains how to register an unknown task."""

from __future__ import annotations

from pathlib import Path

import pytest

from django_backend.user_project import WITH_ADMIN, python, sqlite
from rota import Rota

OWN_COMMAND = """
from django.core.management import BaseCommand

class Command(BaseCommand):
    def handle(self, **options):
        return "this week's shifts"
"""
VISIT = """
import django
django.setup()
from django.contrib import admin
from django.contrib.auth.models import Permission, User
from django.core.management import call_command
from django.test import Client, override_settings
from django.urls import include, path, reverse

call_command("migrate", verbosity=0, skip_checks=False)
call_command("rota")
call_command("rota_tasks", "jobs", "--json", skip_checks=True, verbosity=0)
user = User.objects.create_user("ada", is_staff=True)
user.user_permissions.add(Permission.objects.get(content_type__app_label="rota_tasks", codename="view_job"))

class Urls:
    own = ([path("", print, name="dashboard")], "rota")
    urlpatterns = [path("jobs/", include("rota.django.urls")), path("shifts/", include(own)), path("admin/", admin.site.urls)]

with override_settings(ROOT_URLCONF=Urls):
    client = Client(headers={"host": "bakery.example.com"})
    client.force_login(user)
    print(reverse("rota:dashboard"), client.get("/admin/rota_tasks/job/").url, client.get("/jobs/").status_code)
"""


@pytest.mark.slow
def test_a_project_keeps_its_own_app_command_and_urls_named_rota(tmp_path: Path) -> None:
    commands = tmp_path / "staff/rota/management/commands"
    commands.mkdir(parents=True)
    (commands / "rota.py").write_text(OWN_COMMAND)
    settings = {**WITH_ADMIN, "INSTALLED_APPS": [*WITH_ADMIN["INSTALLED_APPS"], "staff.rota"]}
    output = python(tmp_path, "-c", VISIT, DATABASES={"default": sqlite(tmp_path)}, **settings)
    assert output.startswith("this week's shifts\n")
    assert "bakery.tasks.add" in output
    assert output.endswith("/shifts/ /jobs/ 200\n")


@pytest.mark.slow
def test_the_shell_imports_no_model_of_rota_as_job(tmp_path: Path) -> None:
    code = "print('Job' in globals(), RotaJob._meta.label)"
    output = python(tmp_path, "-m", "django", "shell", "-v0", "-c", code, DATABASES={"default": sqlite(tmp_path)})
    assert output.strip() == "False rota.Job"


def test_a_worker_takes_djangos_flags_and_names_the_remedy_for_an_unknown_task(tmp_path: Path) -> None:
    flags = ("--settings=bakery.settings", "--pythonpath", ".", "--skip-checks", "--traceback", "--no-color")
    with Rota(f"sqlite:///{tmp_path}/real.db") as app:
        job = app.send("elsewhere.greet")
        app.send("bakery.tasks.add", 1, 2)
        command = ("-m", "django", "rota", "-v", "0", "worker", "--burst", *flags)
        output = python(tmp_path, *command, DATABASES={"default": sqlite(tmp_path)})
        assert "list its module in TASKS['default']['OPTIONS']['imports']" in (job.refresh().reason or "")
        assert len(app.jobs(status="succeeded")) == 1
    assert "ran bakery.tasks.add" not in output
