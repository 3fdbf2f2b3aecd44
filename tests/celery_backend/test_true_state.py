"""Runs `project/true_state.py` with each version of Celery and each result backend."""

import pytest

from celery_backend.test_applications import run_tests
from support.redis_servers import serving
from support.stores import only_full, ready_url

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

STORES = {"5.5": "postgres", "5.6": "sqlite", "5.7": "redis"}
CASES = [("5.7", "rota"), only_full("5.7", "django"), only_full("5.6", "database"), only_full("5.5", "redis")]


@pytest.mark.parametrize(("version", "backend"), CASES)
def test_celerys_task_state_matches_the_job_state(version, backend, request, tmp_path):
    with serving(listen="tcp") as redis, ready_url(STORES[version], request, tmp_path) as url:
        results = {
            "rota": f"rota+{url}",
            "redis": redis.url().removesuffix("/0") + "/1",
            "django": "django-db",
            "database": "db+sqlite:///results.db",
        }
        run_tests(version, "true_state.py", url, tmp_path, RESULTS=results[backend], OLD_BROKER=redis.url())
