"""Runs `project/true_state.py` with each version of Celery and each result backend."""

import shutil

import pytest

from celery_backend import environments
from celery_backend.test_applications import HERE, run
from support.redis_servers import serving
from support.stores import only_full, ready_url

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

STORES = {"5.5": "postgres", "5.6": "sqlite", "5.7": "redis"}
CASES = [(version, backend) for version in STORES for backend in ("rota", "redis", "django", "database")]


@pytest.mark.parametrize(("version", "backend"), [case if case == ("5.7", "rota") else only_full(*case) for case in CASES])
def test_celerys_state_stays_true(version, backend, request, tmp_path):
    shutil.copytree(HERE / "project", tmp_path, dirs_exist_ok=True)
    with serving(listen="tcp") as redis, ready_url(STORES[version], request, tmp_path) as url:
        results = {
            "rota": f"rota+{url}",
            "redis": redis.url().removesuffix("/0") + "/1",
            "django": "django-db",
            "database": "db+sqlite:///results.db",
        }
        command = (environments.python(version), "-m", "pytest", "-q", "--tb=short", "true_state.py")
        run(tmp_path, *command, SHOP_STORE=url, RESULTS=results[backend], OLD_BROKER=redis.url())
