"""Runs commands of the `bakery` project in a subprocess."""

from __future__ import annotations

import json
import os
import sys
from pathlib import Path
from typing import Any

from support import warm

PROJECT = Path(__file__).parent
WITH_ADMIN = {
    "INSTALLED_APPS": [
        *(f"django.contrib.{name}" for name in ("admin", "auth", "contenttypes", "sessions", "messages")),
        "rota.django",
        "bakery",
    ],
    "MIDDLEWARE": [
        "django.contrib.sessions.middleware.SessionMiddleware",
        "django.middleware.common.CommonMiddleware",
        "django.middleware.csrf.CsrfViewMiddleware",
        "django.contrib.auth.middleware.AuthenticationMiddleware",
        "django.contrib.auth.middleware.LoginRequiredMiddleware",
        "django.contrib.messages.middleware.MessageMiddleware",
    ],
    "TEMPLATES": [
        {
            "BACKEND": "django.template.backends.django.DjangoTemplates",
            "APP_DIRS": True,
            "OPTIONS": {
                "context_processors": [
                    "django.template.context_processors.request",
                    "django.contrib.auth.context_processors.auth",
                    "django.contrib.messages.context_processors.messages",
                ]
            },
        }
    ],
}


def sqlite(folder: Path, **extra: Any) -> dict[str, Any]:
    """Return the settings of a SQLite database in this folder."""
    options = {"transaction_mode": "IMMEDIATE"}
    return {"ENGINE": "django.db.backends.sqlite3", "NAME": str(folder / "real.db"), "OPTIONS": options, **extra}


def backend(name: str = "RotaBackend", **options: Any) -> dict[str, Any]:
    """Return a `TASKS` setting."""
    return {"default": {"BACKEND": f"rota.django.{name}", "OPTIONS": options}}


def python(folder: Path, *arguments: str, url: str = "", **settings: Any) -> str:
    """Run Python with the project's settings and these overrides. Return its output, and fail unless it succeeds."""
    environment = {
        **os.environ,
        "PYTHONPATH": os.pathsep.join(filter(None, [str(PROJECT), os.environ.get("PYTHONPATH")])),
        "DJANGO_SETTINGS_MODULE": "bakery.settings",
        "BAKERY_SETTINGS": json.dumps(settings),
        "BAKERY_URL": url,
    }
    done = warm.run(
        [sys.executable, *arguments], cwd=folder, env=environment, input="", capture_output=True, text=True, timeout=110
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr
