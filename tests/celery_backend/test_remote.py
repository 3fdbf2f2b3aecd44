"""Control commands, `task_received` and protocol 1, on a real worker."""

import pytest

from celery_backend.test_applications import run_tests
from support.stores import only_full, ready_url

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.mark.parametrize(("version", "kind"), [only_full("5.5", "postgres"), ("5.7", "sqlite")])
def test_a_worker_is_inspected_and_shut_down(version, kind, request, tmp_path):
    with ready_url(kind, request, tmp_path) as url:
        run_tests(version, "remote.py", url, tmp_path)
