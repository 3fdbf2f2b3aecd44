"""Runs `project/endings.py`: a task ends once on every pool, and gevent keeps its lease on every store."""

import shutil

import pytest

from celery_backend import environments
from celery_backend.test_applications import HERE, run
from support.stores import only_full, ready_url

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.mark.parametrize(
    ("version", "kind", "only"),
    [
        ("5.7", "redis", ""),
        ("5.7", "postgres", "keeps_its_lease"),
        only_full("5.5", "postgres", ""),
        only_full("5.6", "sqlite", "not lease_was_lost"),
    ],
)
def test_a_task_ends_once(version, kind, only, request, tmp_path):
    shutil.copytree(HERE / "project", tmp_path, dirs_exist_ok=True)
    with ready_url(kind, request, tmp_path) as url:  # a stopped process could keep SQLite's lock
        run(
            tmp_path, environments.python(version), "-m", "pytest", "-q", "--tb=short", "endings.py", "-k", only, SHOP_STORE=url
        )
