"""A pytest plugin that gives Celery's integration tests a Rota worker in place of Celery's own."""

import os
import subprocess
import sys
import time
from contextlib import contextmanager

import celery.contrib.testing.worker
import pytest

import rota.celery  # noqa: F401


@pytest.fixture(autouse=True)
def started_worker(celery_session_worker):
    """Some tests rely on an earlier one to start the worker."""


@contextmanager
def start_worker(app, **_):
    command = [sys.executable, "-m", "rota", "celery", "-A", "upstream_app", "worker", "-c", "2", "-l", "info"]
    with subprocess.Popen([*command, "--logfile", "worker.log"]) as worker:
        try:
            while not app.control.ping():
                assert worker.poll() is None
                time.sleep(0.1)
            app.send_task("celery.ping").get(timeout=300)  # its processes have started
            yield worker
        finally:
            worker.kill()


@contextmanager
def start_worker_in_process(app, **options):
    with celerys_own(app, **options | {"pool": "threads", "concurrency": 2, "loglevel": "INFO"}) as worker:
        yield worker


celerys_own = celery.contrib.testing.worker.start_worker
celery.contrib.testing.worker.start_worker = start_worker_in_process if "IN_PROCESS" in os.environ else start_worker
