"""Runs `project/endings.py`: a task ends once on every pool, and gevent keeps its lease on every store."""

import pytest

from celery_backend.test_applications import run_tests
from support.stores import only_full, ready_url

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.mark.parametrize(
    ("version", "kind", "only"),
    [
        ("5.7", "redis", ""),
        only_full("5.5", "postgres", "keeps_its_lease or outlasts or cleans_up or (lease_was_lost and send)"),
        only_full("5.6", "sqlite", "keeps_its_lease or soft_limit"),
    ],
)
def test_a_task_ends_once(version, kind, only, request, tmp_path):
    with ready_url(kind, request, tmp_path) as url:  # a stopped process could keep SQLite's lock
        run_tests(version, "endings.py", url, tmp_path, "-k", only)
