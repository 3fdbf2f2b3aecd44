"""The tests that depend on Django's version pass on 6.1 and 6.0, and with the lowest versions of the `django` extra."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

from support import django_environments
from support.stores import only_full

pytestmark = [pytest.mark.slow, pytest.mark.timeout(django_environments.FETCHING)]

HERE = Path(__file__).parent

MAIN_PATH = "(store_in_the_projects_database and sqlite) or common_mistakes or checks_name_each_mistake or immediate_and_dummy"
"""These exercise the tasks framework, which Django 6 brings in place of the backport."""
INTEGRATIONS = (
    "under_pytest_django or no_job_is_left or permissions_control or test_names or a_session_setting or process_died"
    " or (postgres and (store_in_the_projects_database or pass_in_parallel))"
)
"""These rely on Django's test runner, admin, commands and connections."""


@pytest.mark.parametrize(
    ("environment", "version", "selected"),
    [
        ("django-6.1", "6.1", f"{MAIN_PATH} or every_kind_of_task"),
        only_full("django-6.1", "6.1", INTEGRATIONS),
        only_full("django-6.0", "6.0", MAIN_PATH),
        only_full(
            "django-lowest", "5.2\n", "store_in_the_projects_database or common_mistakes or (under_pytest_django and sqlite)"
        ),
    ],
    ids=["6.1", "6.1 integrations", "6.0", "lowest"],
)
def test_the_backends_tests_pass(environment: str, version: str, selected: str) -> None:
    python = django_environments.python(environment)
    assert subprocess.check_output([python, "-m", "django", "version"], text=True).startswith(version)
    # Rewriting the asserts of Rota's package for another interpreter takes as long as the tests.
    options = ("-q", "--assert=plain", "-p", "no:django", "-p", "no:cacheprovider")
    command = [python, "-m", "pytest", *options, "--ignore", HERE, HERE.parent, "-k", selected]
    variables = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_XDIST")}
    done = subprocess.run(command, cwd=django_environments.ROOT, env=variables, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
