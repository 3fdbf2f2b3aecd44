"""Monitors, and what else a whole deployment needs: its checks, logs and connections."""

import subprocess

import psycopg
import pytest

from celery_backend import environments
from celery_backend.test_applications import ENVIRONMENT, run, run_tests
from support.stores import only_full, ready_database, ready_url
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

APP = """
import logging.config, os, time
import rota.celery
from celery import Celery
logging.config.dictConfig({"version": 1, "disable_existing_loggers": True})
app = Celery("shop", broker=os.environ["BROKER"])
app.conf.worker_proc_alive_timeout = 60

@app.task
def work(follow):
    if follow:
        work.delay(False)
    time.sleep(0.3)
    logging.getLogger("rota").error("a line of %s", "Rota's")
"""
ROUTES = """
import os, threading
import pytest, rota.celery
from celery import Celery
from kombu import Exchange, Queue
app = Celery("shop", broker=os.environ["BROKER"])
app.conf.task_queues = [Queue("video", Exchange("media", "topic"), routing_key="media.#")]
thread = threading.Thread(target=lambda: app.send_task("cut", exchange="media", routing_key="media.video"))
thread.start()
thread.join()
client = app.broker_connection().channel().client
assert (client.llen("video"), client.llen("video\\x06\\x163"), hasattr(client, "lrange")) == (1, 0, False)
with pytest.raises(rota.NotSupported, match="Rota.*message_count"):
    client.lrange("video", 0, -1)
"""
CHECKED = """
from celery import Celery, signals
app = Celery("shop", broker="redis://localhost:1/0")

@signals.import_modules.connect
def check(**_):
    assert app.broker_connection().channel().client.{call} == 0

app.conf.broker_transport_options = dict(queue_order_strategy="priority")
"""
EXPIRING = """
import os, time
from datetime import datetime
import rota.celery
from celery import Celery, signals
from rota import Rota
from rota.celery import beat
from rota.tasks.schedules.registry import scheduled_job

url = os.environ["STORE"]
app, jobs, sent = Celery("shop", broker=f"rota+{url}"), Rota(url), []
app.conf.beat_schedule = {
    name: {"task": "poll", "schedule": seconds, "options": {"expires": expires}}
    for name, seconds, expires in [("often", 10, 5), ("hourly", 3600, 5), ("fraction", 0.5, 0.4)]
}
beat.declare(app, jobs, url, "celery")
signals.before_task_publish.connect(lambda headers, **_: sent.append(headers), weak=False)

def run(name, late):
    "Return the due time of a run that the scheduler enqueues late, and the times in its messages."
    sent.clear()
    due, job = int(time.time()) - late, jobs._core.schedule_registry.entries["rota.celery.beat", name].job
    jobs._core.schedule_registry.on_run(scheduled_job(job, name, due * 10**6))
    return due, [[each[key] and datetime.fromisoformat(each[key]).timestamp() for key in ("eta", "expires")] for each in sent]

due, [[_, expires]] = run("often", 40)
assert expires < due + 30, "a run that later ones have overtaken has expired"
due, [[_, expires]] = run("hourly", 40)
assert expires >= due + 45, "the latest run has all its time"
_, runs = run("fraction", 0)
assert [expires >= eta + 0.39 for eta, expires in runs] == [True, True], "a run that is sent ahead expires after it is due"
"""


@pytest.mark.parametrize(
    ("version", "kind", "only"),
    [("5.7", "sqlite", "not threads and not exporter"), only_full("5.5", "redis", "threads or exporter")],
)
def test_monitors_see_workers_and_tasks(version, kind, only, request, tmp_path):
    monitors = str(environments.python(version, environments.MONITORS))
    with ready_url(kind, request, tmp_path) as url:
        run_tests(version, "monitored.py", url, tmp_path, "-k", only, MONITORS=monitors)


def test_connections_do_not_grow_with_the_pool_and_rota_keeps_its_loggers(request, tmp_path):
    python = environments.python("5.7")
    log = tmp_path / "worker.log"
    (tmp_path / "shop.py").write_text(APP)
    with ready_database("postgres", request, tmp_path) as url:
        run(tmp_path, python, "-c", "import shop\nfor _ in range(12): shop.work.delay(True)", BROKER=f"rota+{url}")
        command = [python, "-m", "celery", "-A", "shop", "worker", "-c", "6", "-l", "info", "-f", log]
        with subprocess.Popen(command, cwd=tmp_path, env=ENVIRONMENT | {"BROKER": f"rota+{url}"}) as worker:
            try:
                eventually(lambda: log.exists() and log.read_text().count("a line of Rota's") == 24)
                count = "select count(*) - 1 from pg_stat_activity where datname = current_database()"
                with psycopg.connect(url, autocommit=True) as connection:
                    eventually(lambda: connection.execute(count).fetchone()[0] <= 6)
            finally:
                worker.terminate()
    assert "MainProcess] worker " in log.read_text()


def test_a_call_from_a_thread_is_routed_and_its_queue_has_a_length(tmp_path):
    run(tmp_path, environments.python("5.7"), "-c", ROUTES, BROKER=f"rota+sqlite:///{tmp_path}/jobs.db")


@pytest.mark.parametrize(("call", "status"), [('llen("celery")', 0), ("dbsize()", 1)])
def test_check_refuses_start_up_code_that_takes_the_broker_for_redis(tmp_path, call, status):
    (tmp_path / "shop.py").write_text(CHECKED.format(call=call))
    command = [environments.python("5.7"), "-m", "rota", "celery", "-A", "shop", "check"]
    done = subprocess.run(command, cwd=tmp_path, env=ENVIRONMENT, capture_output=True, text=True, check=False)
    assert (done.returncode, "has llen but not dbsize" in done.stdout) == (status, bool(status)), done.stdout + done.stderr
    assert "broker_url is not Rota's yet" in done.stdout
    assert "['queue_order_strategy'] has no effect: queues take turns, so give their tasks priorities" in done.stdout


def test_a_beat_entry_expires_as_if_each_run_was_sent_on_time(tmp_path):
    run(tmp_path, environments.python("5.7"), "-c", EXPIRING, STORE=f"sqlite:///{tmp_path}/jobs.db")
