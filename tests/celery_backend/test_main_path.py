"""A Celery application on Redis. `test_applications.py` runs it on older versions and the other stores."""

import pytest

from celery_backend.test_applications import run_tests
from support.stores import ready_url

COMMANDS = "follow_a_move or test_commands or workers_flags or no_process_can_import or other_pools"
"""The tests that start processes of their own."""


@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    "selected", [f"not ({COMMANDS})", pytest.param(COMMANDS, marks=pytest.mark.slow)], ids=["one worker", "commands"]
)
def test_an_application_keeps_its_meaning(selected, request, tmp_path):
    with ready_url("redis", request, tmp_path) as url:
        run_tests("5.7", "behaviour.py", url, tmp_path, "-k", selected)
