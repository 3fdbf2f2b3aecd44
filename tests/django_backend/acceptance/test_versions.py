"""The backend's tests pass on Django 6.1 and 6.0, and with the lowest versions that the `django` extra allows."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

from support import django_environments
from support.stores import only_full

pytestmark = [pytest.mark.slow, pytest.mark.timeout(django_environments.FETCHING)]

HERE = Path(__file__).parent


@pytest.mark.parametrize("version", ["6.1", only_full("6.0")])
def test_the_backends_tests_pass(version: str, pytestconfig: pytest.Config) -> None:
    python = django_environments.python(f"django-{version}")
    assert subprocess.check_output([python, "-m", "django", "version"], text=True).startswith(version)
    # The `test_core_` files exercise Django's tasks framework, which Django 6 brings in place of the backport.
    _run_tests(python, *(["--full"] if pytestconfig.getoption("full") else ["-k", "test_core_"]))


@pytest.mark.full
def test_the_backends_tests_pass_with_the_lowest_versions(pytestconfig: pytest.Config) -> None:
    python = django_environments.python("django-lowest")
    assert subprocess.check_output([python, "-m", "django", "version"], text=True).strip() == "5.2"
    files = "" if pytestconfig.getoption("full") else " and test_core_"
    _run_tests(python, "-k", f"(not slow{files}) or test_pytest_django")


def _run_tests(python: Path, *options: str) -> None:
    command: list[str | Path] = [
        python,
        "-m",
        "pytest",
        "-q",
        "-p",
        "no:django",
        "-p",
        "no:cacheprovider",
        "--ignore",
        HERE,
        HERE.parent,
    ]
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_XDIST")}
    done = subprocess.run(
        [*command, *options], cwd=django_environments.ROOT, env=environment, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
