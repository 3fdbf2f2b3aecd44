"""A Celery application on each version of Celery and each store."""

import pytest

from celery_backend.environments import PACKAGES, QUICK
from celery_backend.test_applications import run_tests
from support.stores import only_full, ready_url

STORES = {"5.5": "sqlite", "5.6": "postgres", "5.7": "redis"}
COMMANDS = "follow_a_move or test_commands or workers_flags or no_process_can_import or other_pools"
"""The tests that start processes of their own."""


@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    ("version", "selected", "packages"),
    [
        ("5.7", f"not ({COMMANDS})", QUICK),
        pytest.param("5.7", COMMANDS, PACKAGES, marks=pytest.mark.slow),
        only_full("5.6", f"not ({COMMANDS})", PACKAGES),
        only_full("5.5", "", PACKAGES),
    ],
    ids=["one worker", "commands", "5.6", "5.5"],
)
def test_an_application_behaves_as_on_celery(version, selected, packages, request, tmp_path):
    with ready_url(STORES[version], request, tmp_path) as url:
        run_tests(version, "behaviour.py", url, tmp_path, "-k", selected, packages=packages)
