"""Which real workers give up for a dispatcher without progress. `tests/simulation/test_stalls.py` has the exact times."""

import logging
import os
import subprocess
import sys
import threading
import time

import pytest

from rota import Limit, Rota, State
from support.effects import transaction
from support.patience import PATIENCE
from support.workers import eventually, working

pytestmark = pytest.mark.slow

SHOP = """
import logging, os
from rota import Rota
from rota.worker import shutdown, stop_log, watchdog, worker

worker.STALL_TOLERANCE = 0
shutdown._EXIT_GRACE = shutdown._FLUSH_GRACE = stop_log._TIMEOUT = watchdog._GRACE = 0.1
logging.basicConfig(level=logging.INFO)
app = Rota(os.environ["SHOP_URL"])

@app.task(name="chatter")
def chatter():
    logging.info("." * 2_000_000)

@app.task(name="quick")
def quick():
    pass
"""


@pytest.fixture(autouse=True)
def short_tolerance(monkeypatch):
    monkeypatch.setattr("rota.worker.worker.STALL_TOLERANCE", 0.0)
    monkeypatch.setattr("rota.worker.stall_watch._MAX_STEP", 0.2)


def test_a_process_whose_log_nobody_reads_exits_with_an_error(app, store_url, tmp_path):
    (tmp_path / "shop.py").write_text(SHOP)
    app.named("chatter").enqueue()
    command = [sys.executable, "-m", "rota", "worker", "--app", "shop:app", "--lease", "1s"]
    environment = {**os.environ, "SHOP_URL": store_url}
    with subprocess.Popen(command, cwd=tmp_path, env=environment, stderr=subprocess.PIPE) as process:
        try:
            eventually(lambda: b"..." in process.stderr.read1(100))
            app.named("quick").enqueue()
            assert process.wait(PATIENCE) == 1
        finally:
            process.kill()


def test_an_embedded_worker_whose_dispatcher_is_blocked_is_restarted(app, monkeypatch):
    monkeypatch.setattr("rota.worker.watchdog._GRACE", 0.1)
    unblocked, lines = threading.Event(), []

    def block_once(record):
        if hasattr(record, "rota") and not lines:
            lines.append(record)
            unblocked.wait()
        return True

    @app.task(max_attempts=1)
    def fail():
        raise OSError

    monkeypatch.setattr(logging.getLogger("rota"), "filters", [block_once])
    quick = app.task(lambda: None, name="quick")
    try:
        with app.beside(lease=1):
            fail.enqueue()
            eventually(lambda: lines)
            assert quick.enqueue().wait(PATIENCE).status is State.SUCCEEDED
            assert any("the dispatcher has made no progress" in problem.text for problem in app.check())
    finally:
        unblocked.set()


@pytest.mark.parametrize(
    ("table", "options"),
    [
        ("rota_history", {}),
        ("rota_jobs, rota_history", {"concurrency": Limit(1)}),
        ("rota_logs", {"job_logs": "all"}),
        ("rota_workers", {}),
    ],
    ids=["channel", "limits", "job logs", "heartbeat"],
)
def test_a_worker_that_waits_for_a_lock_on_postgres_stays_and_is_live(postgres_url, table, options, monkeypatch):
    monkeypatch.setattr("rota.worker.logs.SAVE_INTERVAL", 0.1)
    started, locked = threading.Event(), threading.Event()
    with Rota(postgres_url, reply_timeout=2) as app:

        @app.task(**options)
        def work():
            started.set()
            locked.wait()
            logging.getLogger("shop").warning("a line for the job's log")
            time.sleep(0.5)

        job = work.enqueue()
        with working(app, lease=1.5) as worker:
            assert started.wait(PATIENCE)
            with transaction(postgres_url) as other:
                other.execute(f"lock table {table} in share mode")  # as `create index` does
                locked.set()
                time.sleep(4.5)
                eventually(lambda: worker.health().live)
            assert job.wait(PATIENCE).status is State.SUCCEEDED
            assert worker.trouble is None
