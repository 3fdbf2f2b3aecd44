"""What crosses the fork of a Celery worker's pool, and what its processes flush when they exit."""

import subprocess
import sys
from contextlib import contextmanager

import pytest

from celery_backend import environments
from celery_backend.test_applications import ENVIRONMENT, run
from cli.test_worker_fork import NATIVE_THREAD
from support.stores import only_full, ready_url
from support.telemetry import BUFFERS, collecting, missing
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900), pytest.mark.skipif(sys.platform != "linux", reason="others spawn")]

APP = """
import os, pathlib
import rota.celery
from celery import Celery, signals
app, IMPORTED_BY = Celery("forks", broker=os.environ["URL"], backend=os.environ["URL"]), os.getpid()
app.conf.worker_proc_alive_timeout = 60
signals.worker_ready.connect(lambda **_: pathlib.Path("ready").touch(), weak=False)

@app.task
def is_forked():
    return IMPORTED_BY != os.getpid()
"""
USES_THE_STORE = """
@signals.worker_init.connect
def use(**_):
    app.control.ping(), app.control.revoke("other"), app.AsyncResult("other").state, is_forked.delay()
"""
FLUSHES = """
import threading
from multiprocessing.util import Finalize
TRACER, stopping = new_tracer(), threading.Event()

@signals.worker_process_init.connect
def start(**_):
    threading.Thread(target=stopping.wait).start()

@signals.worker_process_shutdown.connect
def stop(**_):
    stopping.set()

@app.task
def fill(name):
    Finalize(None, note, [f"finalizer {name}"], exitpriority=0)
    fill_buffers(name, TRACER)
    return is_forked()
"""
LOSES_THE_STORE = """
@signals.worker_init.connect
def lose_the_store(**_):
    from rota.celery.revocations import revocations_at
    revocations_at(os.environ["URL"].removeprefix("rota+"))._url = os.environ["UNAVAILABLE"]
"""


@contextmanager
def working(folder, source, *flags, url=None, **variables):
    """Yield a function that prints an expression in a sender. The worker logs to `log.txt`."""
    (folder / "forks.py").write_text(source)
    python = environments.python("5.7")
    variables = {"URL": f"rota+{url or 'sqlite:///jobs.db'}", **variables}
    command = [python, "-m", "celery", "-A", "forks", "worker", "-c", "1", "-f", "log.txt", *flags]
    with subprocess.Popen(command, cwd=folder, env=ENVIRONMENT | variables, stdout=subprocess.DEVNULL) as worker:
        try:
            eventually((folder / "ready").exists, 120)
            yield lambda code: run(folder, python, "-c", f"from forks import *; print({code})", **variables).strip()
            worker.terminate()
            assert worker.wait(120) == 0
        finally:
            worker.kill()


@pytest.mark.parametrize("kind", ["sqlite", only_full("postgres"), only_full("redis")])
def test_the_store_may_be_used_before_the_fork(kind, request, tmp_path):
    with ready_url(kind, request, tmp_path) as url, working(tmp_path, APP + USES_THE_STORE, "--purge", url=url) as value_of:
        assert value_of("is_forked.delay().get(60), len(app.control.ping())") == "True 1"


def test_a_replaced_or_stopped_process_flushes_its_buffers(tmp_path):
    with (
        collecting() as (address, received),
        working(tmp_path, BUFFERS + APP + FLUSHES, "--max-tasks-per-child", "2", COLLECTOR=address) as value_of,
    ):
        assert value_of("all(fill.delay(name).get(60, interval=0.05) for name in 'abc')") == "True"
    assert missing(received, *"abc") == []
    notes = [f"{kind} {name}" for kind in ("atexit", "finalizer", "logged") for name in "abc"]
    assert sorted((tmp_path / "notes.txt").read_text().splitlines()) == sorted([*notes, "imported", "imported"])


def test_a_native_thread_makes_the_pool_spawn(tmp_path):
    with working(tmp_path, NATIVE_THREAD + APP) as value_of:
        assert value_of("is_forked.delay().get(60)") == "False"
    assert "has started native threads" in (tmp_path / "log.txt").read_text()


def test_a_task_that_is_snoozed_for_a_store_error_is_logged(tmp_path):
    with working(tmp_path, APP + LOSES_THE_STORE, UNAVAILABLE=f"unix://{tmp_path}/none") as value_of:
        value_of("is_forked.delay()")
        eventually(lambda: "tasks are snoozed" in (tmp_path / "log.txt").read_text(), 60)
