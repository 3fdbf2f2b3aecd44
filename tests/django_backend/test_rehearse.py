"""`manage.py rota jobs rehearse`, and `rehearse` inside a `TestCase`."""

from __future__ import annotations

import json
import shutil
from pathlib import Path

import pytest

from django_backend.core_project import SITE, Project, database_of

TASKS = """
from django.db import connection
from rota import current_job
from rota.django.framework import PACKAGE, signals
from importlib import import_module

task = import_module(PACKAGE).task

def started(**_):
    print("task_started was sent")

signals("task_started")[0].connect(started)

@task(takes_context=True)
def onboard(context, user):
    with connection.cursor() as cursor:
        cursor.execute("select name from shop_people")
        [name] = cursor.fetchone()
    current_job().step("welcome", str, "Welcome " + name)
    current_job().sleep("week", "7d")

@task
async def remind(user):
    await current_job().asleep("week", "7d")
"""
FILL = """
from django.db import connection
from rota.django import get_app
from shop.tasks import onboard, remind

connection.cursor().execute("create table shop_people as select 'Ada' as name")
onboard.enqueue(1), remind.enqueue(1), get_app().drain(), remind.enqueue(2)
"""
TEST = f"""
from django.test import TestCase
from rota.testing import rehearse

class Rehearsal(TestCase):
    def test_a_rehearsal_sees_the_data_of_the_test(self):
        exec({FILL.replace(", remind.enqueue(2)", "")!r}, names := {{}})
        self.assertEqual([job.verdict for job in rehearse(names["get_app"]())], ["ok", "ok"])
"""


@pytest.mark.slow
def test_a_project_is_rehearsed(tmp_path: Path) -> None:
    site = Path(shutil.copytree(SITE, tmp_path / "site"))
    (site / "shop" / "tasks.py").write_text(TASKS)
    (site / "shop" / "tests.py").write_text(TEST)
    project = Project(tmp_path, database_of(f"sqlite:///{tmp_path}/site.db"), {"strict_steps": "arguments"}, site)
    project.manage("migrate")
    assert "task_started was sent" in project.manage("shell", "-c", FILL)
    output = project.manage("rota", "jobs", "rehearse")
    assert "rehearsed 3 jobs: all can go on" in output
    assert "task_started" not in output
    project.manage("test", "shop")

    (site / "shop" / "tasks.py").write_text(TASKS.replace("Welcome", "Hello").replace("remind(user)", "remind(user, day)"))
    report, _ = json.JSONDecoder().raw_decode(project.manage("rota", "jobs", "rehearse", "--json", status=1))
    assert report["fails"] == 3
