"""A new Wagtail site, whose tasks know nothing of Rota, indexes its pages through the backend."""

from __future__ import annotations

from pathlib import Path

import pytest

from django_backend.acceptance.projects import Project
from support import django_environments
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(django_environments.FETCHING)]

SETTINGS = """
INSTALLED_APPS += ["rota.django"]
TASKS = {"default": {"BACKEND": "rota.django.RotaBackend"}}
DATABASES["default"]["OPTIONS"] = {"transaction_mode": "IMMEDIATE", "timeout": 20}
"""
PAGES = """
from django.db import transaction
from django_tasks.signals import task_enqueued
from wagtail.models import Page

from home.models import HomePage


def publish(count):
    for number in range(count):
        page = HomePage(title=f"Lighthouse {number}", live=False)
        HomePage.objects.get(depth=2).add_child(instance=page)
        page.save_revision().publish()


@transaction.atomic
def publish_and_roll_back():
    enqueued = []
    task_enqueued.connect(lambda task_result, **_: enqueued.append(task_result), weak=False)
    publish(1)
    transaction.set_rollback(True)
    return len(enqueued)


def found():
    return len(Page.objects.live().search("lighthouse"))
"""
UNFINISHED = ("scheduled", "queued", "held", "running")


@pytest.mark.full
def test_search_finds_published_pages_once_the_worker_has_run(tmp_path: Path) -> None:
    site = Project(django_environments.python("wagtail-6.1"), tmp_path)
    assert site.run(site.python, "-m", "django", "version").startswith("6.1")
    site.run("wagtail", "start", "harbour", ".")
    site.append("harbour/settings/base.py", SETTINGS)
    site.append("pages.py", PAGES)
    site.append("harbour/urls.py", 'urlpatterns.insert(0, path("rota/", include("rota.django.urls")))\n')
    site.manage("migrate")
    visit = "from django.test import Client; print(Client().get('/rota/', follow=True).status_code)"
    assert site.shell(visit) == "200"  # a login page

    before = site.jobs(*UNFINISHED)
    assert int(site.shell("import pages; print(pages.publish_and_roll_back())")) > 0
    assert [job["id"] for job in site.jobs(*UNFINISHED)] == [job["id"] for job in before]

    assert site.shell("import pages; pages.publish(12); print(pages.found())") == "0"
    with site.workers(1):
        eventually(lambda: not site.jobs(*UNFINISHED), within=300)  # jobs for the same page can collide and are retried
    assert site.shell("import pages; print(pages.found())") == "12"
    assert site.jobs("failed") == []
