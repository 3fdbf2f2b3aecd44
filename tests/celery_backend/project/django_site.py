"""A Django project in one file, whose database is the store's if that is SQLite or Postgres."""

import os
import time
from urllib.parse import parse_qsl, urlsplit

from celery import Celery, signals

import rota.celery  # noqa: F401

URL = os.environ["SHOP_STORE"]
SECRET_KEY = "test"
ROOT_URLCONF = "site_urls"
INSTALLED_APPS = ["django_celery_beat", "django_celery_results"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "site.db"}}
if URL.startswith("sqlite"):
    DATABASES["default"]["NAME"] = URL.removeprefix("sqlite:///")
elif URL.startswith("postgres"):
    parts = urlsplit(URL)
    query = dict(parse_qsl(parts.query))
    DATABASES["default"] = {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": parts.path[1:],
        "USER": parts.username,
        "HOST": query.get("host", parts.hostname),
        "PORT": query.get("port", parts.port),
        "OPTIONS": {"options": f"-c search_path={query.get('schema', 'public')}", "pool": "POOL" in os.environ},
    }
CELERY_BROKER_URL = f"rota+{URL}"
CELERY_BROKER_TRANSPORT_OPTIONS = {"transaction": "default"}
CELERY_RESULT_BACKEND = "django-db"
CELERY_BEAT_SCHEDULER = "django_celery_beat.schedulers:DatabaseScheduler"

os.environ["DJANGO_SETTINGS_MODULE"] = __name__
app = Celery("site")
app.config_from_object("django.conf:settings", namespace="CELERY")


@signals.celeryd_after_setup.connect
def query(**_):
    from django.db import connection

    connection.cursor().execute("select 1")
    if pool := getattr(connection, "pool", None):
        pool.wait()


@app.task(name="hang", time_limit=0.2)
def hang():
    time.sleep(600)
