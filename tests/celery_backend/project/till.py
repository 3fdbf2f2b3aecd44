"""A Celery application whose tasks outlast their attempts. It writes what happens to `events.txt`."""

import ctypes
import multiprocessing
import os
import threading
import time
from functools import partial
from pathlib import Path

from celery import Task, signals
from celery.exceptions import SoftTimeLimitExceeded
from celery.worker.state import active_requests
from mill import URL, app, events, note

from rota import Rota
from rota.celery import pool, results, worker

LIMIT = 4
"""Seconds for a time limit that must not expire before the task has begun, even if the machine pauses."""

pool._STOP_GRACE = 4  # for a busy machine
forgetful = Rota(URL.removeprefix("rota+"), keep_succeeded=0, keep_failed=0, keep_cancelled=0)
if "FORGET" in os.environ:
    app.conf.broker_transport_options = {"app": "till:forgetful"}

if "LEASE" in os.environ:
    worker.Worker = partial(worker.Worker, lease=float(os.environ["LEASE"]))
opened = threading.local()


class Unreliable(results.Backend):
    def set(self, key, value):
        if Path("down").exists():
            note(f"refused {key.decode().removeprefix('celery-task-meta-')}")
            raise ConnectionError
        super().set(key, value)


if "UNRELIABLE" in os.environ:
    app.conf.result_backend = "till:Unreliable" + URL.removeprefix("rota")


def wait_for(event, sleep=None):
    while event not in events():
        (sleep or time.sleep)(0.1)


@signals.worker_process_init.connect
def open_connection(**_):
    opened.connection = "open"


@signals.task_postrun.connect
def after(task, args, **_):
    if task.name != "mill.record":
        note(f"after {args[0]}")


@signals.worker_process_shutdown.connect
def process_exits(**_):
    note("process exits")


@signals.worker_ready.connect
def list_queues(sender, **_):
    note(f"serves {[each.name for each in sender.task_consumer.queues]}")


@signals.worker_shutting_down.connect
def list_active(**_):
    note(f"active {[(each.name, list(each.args)) for each in active_requests]}")


class OwnCall(Task):
    def __call__(self, *args, **kwargs):
        return super().__call__(*args, **kwargs)


def charge(self, name, then="return"):
    note(f"started {name}")
    try:
        wait_for(f"go {name}")
    except SoftTimeLimitExceeded:
        return "soft"
    late = app.signature("mill.record", [f"late {name}"], immutable=True, queue=self.request.delivery_info["routing_key"])
    match then:
        case "raise":
            raise ValueError
        case "send":
            late.delay()
        case "update":
            self.update_state(state="PROGRESS")
        case "retry":
            raise self.retry(args=[name, "send"], countdown=0)
        case "replace":
            return self.replace(late)
    return "charged"


plain = app.task(charge, bind=True, name="plain")
own_call = app.task(charge, bind=True, name="own_call", base=OwnCall)


class SlowHandler(Task):
    def on_success(self, *_):
        time.sleep(LIMIT + 1)
        note("handled")


@app.task(base=SlowHandler)
def just_in_time(_name):
    return "charged"


class SlowStart(Task):
    def before_start(self, _id, args, _kwargs):
        wait_for(f"go {args[0]}")


@app.task(base=SlowStart)
def slow_start(_name):
    return "charged"


class SlowReplacement(Task):
    def on_replace(self, sig):
        try:
            return super().on_replace(sig)
        finally:
            time.sleep(LIMIT + 0.5)


@app.task(base=SlowReplacement, bind=True)
def slow_replacement(self, name):
    return self.replace(just_in_time.si(name).set(queue=self.request.delivery_info["routing_key"]))


class FailingHandler(Task):
    def on_failure(self, *_):
        note("on_failure")
        raise ValueError


@app.task(base=FailingHandler)
def locking(name, swallow=False):
    try:
        note(f"started {name}")
        wait_for(f"go {name}")
    except SystemExit:
        if not swallow:
            raise
    finally:
        note(f"unlocked {name}")


@app.task
def fork(_name):
    process = multiprocessing.get_context("fork").Process(target=time.sleep, args=[600])
    process.start()
    process.terminate()
    process.join(30)
    process.kill()
    return process.exitcode


@app.task(bind=True)
def fail_twice(self, name):
    raise self.retry(countdown=0, max_retries=1)


@app.task
def block(name):
    note(f"started {name}")
    wait_for(f"go {name}", lambda _: ctypes.CDLL(None).usleep(20_000))  # does not yield, like a database driver
    return "charged"


@app.task
def where(_name):
    return [threading.current_thread() is threading.main_thread(), getattr(opened, "connection", None)]
