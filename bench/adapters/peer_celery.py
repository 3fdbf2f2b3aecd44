"""Celery on Redis or PGMQ: no results, and late acknowledgement, so that a job survives its worker as it does in Rota."""

from __future__ import annotations

import os

import script
import tally
from celery import Celery

if on_rota := "BENCH_ON_ROTA" in os.environ:
    import rota.celery  # noqa: F401

app = Celery("bench", broker=f"rota+{script.url()}" if on_rota else script.url())
app.conf.update(task_ignore_result=True, task_acks_late=os.environ.get("BENCH_ACK", "late") == "late")
if on_pgmq := not on_rota and script.url().startswith("postgres"):
    from psycopg.conninfo import conninfo_to_dict, make_conninfo

    conninfo = make_conninfo(**conninfo_to_dict(script.url()))  # PGMQ ignores the socket in a URL
    app.conf.update(broker_url="pgmq://localhost/", worker_enable_remote_control=False)
    app.conf.broker_transport_options = {
        "conn_string": conninfo,
        "init_extension": False,
        "use_notify": True,
        "notify_throttle_interval_ms": 0,
        "wait_time_seconds": 0,
    }


@app.task
def noop() -> None:
    tally.body()


@app.task
def sleep_100_ms() -> None:
    tally.nap(0.1)  # the gevent pool patches the sleep


@app.task
def stamped(sent: int) -> None:
    tally.stamped(sent)


def setup() -> None:
    if on_pgmq:
        from pgmq.install import install_pgmq_from_sql

        install_pgmq_from_sql(dsn=conninfo)


def enqueue(n: int) -> None:
    script.one_by_one(noop.delay, n)


def fill(jobs: int) -> None:
    task = sleep_100_ms if os.environ.get("BENCH_CASE", "").startswith("io") else noop
    with app.producer_or_acquire() as producer:
        for _ in range(jobs):
            task.apply_async(producer=producer)


def bulk(n: int) -> None:
    """Celery has no bulk call, so this only fills the queue."""
    script.all_at_once(fill, n)


def ping(n: int) -> None:
    script.ping(stamped.delay, n)


def wake() -> None:
    if on_pgmq:  # the worker is starting, and only one process at a time can create the trigger for notifications
        app.conf.broker_transport_options["use_notify"] = False
    stamped.delay(1)
