"""A Celery application with any result backend. `NAME` makes it another application with the same task names."""

import os
import time
from pathlib import Path

from celery import Celery, signals

import rota.celery  # noqa: F401

NAME, RESULTS = os.environ.get("NAME", "ledger"), os.environ["RESULTS"]
SECRET_KEY = "test"
INSTALLED_APPS = ["django_celery_results"]
DATABASES = {
    "default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "site.db", "OPTIONS": {"transaction_mode": "IMMEDIATE"}}
}
if RESULTS == "django-db":
    os.environ["DJANGO_SETTINGS_MODULE"] = __name__

app = Celery(NAME, broker=f"rota+{os.environ['SHOP_STORE']}", backend=RESULTS)
app.conf.update(task_default_queue=NAME, result_chord_retry_interval=0.1, task_routes={"routed": {"queue": "routed"}})
signals.task_revoked.connect(lambda request, terminated, **_: Path(f"revoked-{request.id}-{terminated}").touch(), weak=False)


@app.task
def echo(*values):
    return values[-1]


@app.task
def touch(name):
    Path(name).touch()


@app.task
def read(name):
    return Path(name).read_text()


@app.task
def time_out():
    raise TimeoutError("its own")


@app.task
def hang(name):
    Path(name).touch()
    while Path(name).exists():
        time.sleep(0.03)
