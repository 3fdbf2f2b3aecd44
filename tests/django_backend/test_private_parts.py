"""A Django without a private part that Rota uses: the feature is refused by name, and tests never reach the real store."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

PROGRAM = """
import sys
import django, pytest
from django.conf import settings
from support.renames import rename

settings.configure(
    INSTALLED_APPS=["rota.django"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
    TASKS={"default": {"BACKEND": "rota.django.RotaBackend", "OPTIONS": {"url": "sqlite:///real.db"}}},
)
django.setup()
from django.db import connection, transaction
from django.test import utils
from rota import ConfigError
from rota.django import sandbox
from rota.django.aliases import get_alias
from rota.stores.transactions.django import DjangoConnection

app = get_alias("default").app

def in_production():
    app.send("real")
    assert [job.task for job in app.jobs()] == ["real"]

def in_test():
    utils.setup_test_environment()
    try:
        with transaction.atomic():
            app.send("test")
    finally:
        utils.teardown_test_environment()

def declared():
    with transaction.atomic():
        DjangoConnection(connection).begin()

def with_result():
    from rota.django.results import set_return_value
    set_return_value(object(), 1)

def serving():
    from rota.execution.coroutines import serving_thread
    serving_thread(lambda prepare: None)

def in_async_job():
    import asyncio
    from rota.django.connections import own_thread
    asyncio.run(own_thread(None).__aenter__())

use, part, *modules = sys.argv[1:]
rename(pytest.MonkeyPatch(), part, *modules)
in_production()
try:
    globals()[use]()
except ConfigError as error:
    print(error)
assert [job.task for job in app.jobs()] == ["real"], "the test has used the real store"
"""


@pytest.mark.parametrize(
    "case",
    [
        "in_test saved_data django.test.utils",
        "in_test _TestState django.test.utils",
        "in_test _from_testcase django.db.transaction",
        "in_test _pre_setup django.test.testcases",
        "declared inc_thread_sharing django.db.backends.base.base",
        "with_result _return_value {tasks}.base",
        "serving threadlocal asgiref.sync",
        "in_async_job context_to_thread_executor asgiref.sync",
    ],
    ids=lambda case: case.split()[1],
)
def test_a_missing_private_django_attribute_is_named_in_the_error(case, tmp_path, monkeypatch):
    import django

    arguments = case.format(tasks="django.tasks" if django.VERSION >= (6, 0) else "django_tasks").split()
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[1]))
    done = subprocess.run(
        [sys.executable, "-c", PROGRAM, *arguments], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    assert re.search(rf"(?i)(django|django-tasks|asgiref) \d.*{arguments[1]}.*install a newer Rota", done.stdout)


def test_a_program_that_wraps_djangos_test_set_up_is_not_refused(monkeypatch):
    from django.core import mail
    from django.test import utils

    from rota.django import sandbox

    set_up = utils.setup_test_environment
    monkeypatch.setattr(utils, "setup_test_environment", lambda debug=None: set_up(debug))
    monkeypatch.setattr(mail, "outbox", [], raising=False)
    monkeypatch.delattr(utils._TestState, "saved_data", raising=False)
    monkeypatch.setattr("rota.testing.pytest_plugin.running", False)
    assert not sandbox.active()
