"""A Celery application whose tasks and signal handlers write what they do to `events.txt`."""

import os
import time
from functools import wraps
from pathlib import Path

from celery import Celery, Task, signals
from celery.exceptions import Reject, Retry, SoftTimeLimitExceeded
from celery.schedules import crontab
from kombu import Exchange, Queue

import rota.celery
from rota import Limit

if Path("broken").exists():
    raise ImportError("half deployed")

URL = os.environ["SHOP_STORE"]
native = rota.Rota(URL)
app = Celery("shop", broker=f"rota+{URL}", backend=f"rota+{URL}")
app.conf.update(
    broker_transport_options={"app": "shop:native", "first_priority": "lowest"},
    task_queues=[Queue("celery"), Queue("mail", Exchange("shop", "topic"), "mail.#")],
    beat_schedule={
        "tick": {"task": "shop.record", "schedule": 1, "args": ["tick"]},
        "friday": {"task": "shop.record", "schedule": crontab(0, 9, "fri", 13), "args": ["friday"]},
        "yearly": {"task": "shop.record", "schedule": crontab(0, 0, "*", 1, 1), "args": ["yearly"]},
    },
)


def note(event):
    with Path("events.txt").open("a") as file:
        file.write(f"{event}\n")


def events():
    return Path("events.txt").read_text().splitlines() if Path("events.txt").exists() else []


for name in ("worker_ready", "worker_process_init", "worker_process_shutdown", "worker_shutting_down", "worker_shutdown"):
    getattr(signals, name).connect(lambda name=name, **_: note(name), weak=False, dispatch_uid=name)
signals.task_failure.connect(lambda task_id, exception, **_: note(f"failure {task_id} {type(exception).__name__}"), weak=False)
signals.task_revoked.connect(lambda request, terminated, **_: note(f"revoked {request.id} {terminated}"), weak=False)


class Noting(Task):
    def on_success(self, retval, task_id, args, kwargs):
        note(f"success {task_id}")


@app.task(base=Noting)
def echo(value=None, **_):
    return value


@app.task
def total(values):
    return sum(values)


@app.task
def record(event):
    note(event)


@app.task(rota={"concurrency": Limit(1, key=lambda kwargs: kwargs["tenant"])}, rate_limit="1000/s")
def limited(tenant):
    return os.getpid()


@app.task(rota={"rate": [Limit("1000/s", burst=100, cost=lambda args: len(args[0]))]})
def metered(text):
    return text


@app.task(rota={"rate": "1/d"})
def daily():
    pass


@app.task
def fail(message):
    raise ValueError(message)


@app.task(bind=True)
def pay(self, order, token=None, login=None):
    raise ValueError(f"{order} was refused with {token}")


@app.task
def log_in(token):
    raise ValueError(f"order-of-ada was refused with {token}")


@app.task
def open_account(account):
    log_in(account["token"])


def with_session(function):
    return wraps(function)(lambda *args, **kwargs: function("session", *args, **kwargs))


@app.task
@with_session
def refund(session, order, token):
    raise ValueError(f"{order} was refused with {token}")


@app.task
def settle(results, order, token=None): ...


@app.task(bind=True, max_retries=1)
def flaky(self, tries, change=False, **_):
    if self.request.retries + 1 < tries:
        raise self.retry([tries, False] if change else None, exc=OSError("down"), countdown=0, max_retries=10)
    return self.request.retries


@app.task
def sleep(seconds, event="started"):
    try:
        note(event)
        time.sleep(seconds)
    except SoftTimeLimitExceeded:
        return "soft"
    return "slept"


@app.task
def wait_for(event):
    note(f"waiting for {event}")
    while event not in events():
        time.sleep(0.05)
    return event


@app.task(bind=True)
def progress(self, event):
    self.update_state(state="PROGRESS")
    return wait_for(event)


def crash_once(event):
    note(event)
    if events().count(event) == 1:
        os._exit(1)
    return "survived"


crash = app.task(name="crash")(crash_once)
crash_late = app.task(name="crash_late", acks_late=True, reject_on_worker_lost=True)(crash_once)


@app.task(acks_late=True)
def reject_once(event):
    note(event)
    if events().count(event) == 1:
        raise Reject(requeue=True)


@app.task(ignore_result=True)
def quiet(value):
    return value


@app.task(acks_late=True, reject_on_worker_lost=True)
def exit_once(event):
    note(event)
    if events().count(event) == 1:
        raise SystemExit(1)
    return "survived"


@app.task
def bare_retry():
    raise Retry


@app.task
def nap():
    rota.current_job().sleep("nap", 0.1)
    return "awake"


@native.task(queue="native", keep_result=True)
def double(n: int) -> int:
    return 2 * n
