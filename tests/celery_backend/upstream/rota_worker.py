"""A pytest plugin that gives Celery's integration tests a Rota worker in place of Celery's own."""

import os
import subprocess
import sys
import time
from contextlib import contextmanager

import celery.contrib.testing.worker
import pytest
from celery._state import _set_task_join_will_block

from rota.celery.worker import Options, configured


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
def start_worker_in_process(app, **_):
    unset = dict.fromkeys(("app", "logfile", "time_limit", "soft_time_limit", "max_tasks_per_child", "max_memory_per_child"))
    empty = {"queues": [], "exclude_queues": [], "include": [], "custom": {}}
    app.conf.update(worker_redirect_stdouts=False, worker_hijack_root_logger=False)
    options = Options(hostname="rota@pytest", pool="threads", concurrency=2, loglevel="INFO", beat=False, **unset, **empty)
    for name in [name for name, task in app.tasks.items() if task.time_limit or task.soft_time_limit]:
        del app.tasks[name]  # a pool of threads refuses them, and these tests call none
    with configured(app, options) as worker:
        _set_task_join_will_block(False)
        worker.start()
        try:
            yield worker
        finally:
            worker.stop()


celery.contrib.testing.worker.start_worker = start_worker_in_process if "IN_PROCESS" in os.environ else start_worker
