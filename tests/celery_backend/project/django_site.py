"""A Django project in one file, whose database is the store's if that is SQLite or Postgres."""

import os
from urllib.parse import parse_qsl, urlsplit

from celery import Celery

import rota.celery  # noqa: F401

URL = os.environ["SHOP_STORE"]
SECRET_KEY = "test"
ROOT_URLCONF = "site_urls"
INSTALLED_APPS = ["django_celery_beat"]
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
        "OPTIONS": {"options": f"-c search_path={query.get('schema', 'public')}"},
    }
CELERY_BROKER_URL = f"rota+{URL}"
CELERY_BROKER_TRANSPORT_OPTIONS = {"transaction": "default"}
CELERY_BEAT_SCHEDULER = "django_celery_beat.schedulers:DatabaseScheduler"

os.environ["DJANGO_SETTINGS_MODULE"] = __name__
app = Celery("site")
app.config_from_object("django.conf:settings", namespace="CELERY")
