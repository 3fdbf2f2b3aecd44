"""A pytest plugin that gives Celery's integration tests a Rota worker in place of Celery's own."""

import subprocess
import sys
import time
from contextlib import contextmanager

import celery.contrib.testing.worker

import rota.celery  # noqa: F401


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


celery.contrib.testing.worker.start_worker = start_worker
