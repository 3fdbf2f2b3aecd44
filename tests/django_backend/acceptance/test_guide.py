"""The Django guide works as written, from an empty directory.

Its commands run in order, and each code block that starts with a file name is appended to that file.
"""

from __future__ import annotations

import re
import shlex
from pathlib import Path

import pytest

from django_backend.acceptance.projects import Project
from support import django_environments
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(django_environments.FETCHING)]

GUIDE = (django_environments.ROOT / "docs" / "integrations" / "django.md").read_text("utf-8")
REFERENCE = (django_environments.ROOT / "docs" / "integrations" / "django-reference.md").read_text("utf-8")
LATER_SECTIONS = """
from datetime import date
from django.core.mail import send_mail
from django.urls import reverse
from shop.tasks import build_report, close_books, sign_up
from shop.views import stop_report
import mysite.asgi

build_report.enqueue("acme")
stop_report(build_report.enqueue("globex").id)
sign_up.enqueue("ada")
close_books.enqueue(date(2030, 1, 1))
send_mail("Welcome", "Good to have you.", None, ["ada@example.org"])
print(reverse("rota:dashboard"))
"""


def test_the_whole_guide_works_on_django_6_1(tmp_path: Path) -> None:
    project = Project(django_environments.python("django-6.1"), tmp_path)
    follow(project, GUIDE + REFERENCE)
    assert "no issues" in project.manage("check")
    assert project.shell(LATER_SECTIONS) == "/rota/"
    with project.running(project.python, "manage.py", "rota", "worker") as log:
        eventually(lambda: len(project.jobs("succeeded")) == 5)
        assert "monthly-report" in project.manage("rota", "schedules", "--json")
    assert "Closed Tuesday" in log.read_text()
    assert any("Subject: Welcome" in file.read_text() for file in (tmp_path / "outbox").rglob("*") if file.is_file())


@pytest.mark.full
def test_the_first_task_runs_with_the_backport(tmp_path: Path) -> None:
    project = Project(django_environments.python("django-lowest"), tmp_path)
    follow(project, GUIDE[: GUIDE.index("## Task options")].replace("from django.tasks ", "from django_tasks "))
    assert [job["task"] for job in project.jobs("succeeded")] == ["shop.tasks.send_receipt"]


@pytest.mark.full
def test_the_guide_passes_mypy_with_django_stubs(tmp_path: Path) -> None:
    project = Project(django_environments.python("django-stubs"), tmp_path)
    follow(project, GUIDE)
    project.append("shop/views.py", "from shop.tasks import build_report\nbuild_report.enqueue(1)  # type: ignore[arg-type]\n")
    settings = tmp_path / "mysite" / "settings.py"
    settings.write_text(settings.read_text().replace("ALLOWED_HOSTS =", "ALLOWED_HOSTS: list[str] ="))  # Django's template
    assert "Success" in project.run(
        project.python, "-m", "mypy", "--warn-unused-ignores", "--check-untyped-defs", "shop", "mysite"
    )


def follow(project: Project, guide: str) -> None:
    for language, block in re.findall(r"```(\w+)\n(.*?)```", guide, re.DOTALL):
        if language == "python" and (file := re.match(r"# (\S+\.py)\n", block)):
            project.append(file[1], block)
        for command, shown in re.findall(r"^\$ (.*)\n((?:[^$].*\n)*)", block, re.MULTILINE):
            if command.endswith(" worker"):
                with project.running(*shlex.split(command)) as log:
                    eventually(lambda log=log, shown=shown: shown in log.read_text())
            else:
                assert shown in project.run(*shlex.split(command))
