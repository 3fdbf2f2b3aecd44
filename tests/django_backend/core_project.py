"""Runs the Django project in `core_site` in subprocesses, because Django's settings are global to a process."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from psycopg.conninfo import conninfo_to_dict

from rota.stores.postgres.url import read_url
from support import warm

SITE = Path(__file__).with_name("core_site")


def database_of(url: str, **extra: Any) -> dict[str, Any]:
    """Return the `DATABASES` entry whose store is the one at this URL."""
    if url.startswith("sqlite:"):
        options = {"transaction_mode": "IMMEDIATE", "timeout": 20}
        return {"ENGINE": "django.db.backends.sqlite3", "NAME": url.removeprefix("sqlite:///"), "OPTIONS": options, **extra}
    parsed = read_url(url)
    params = conninfo_to_dict(parsed.conninfo)
    schema = parsed.options.get("schema", "public").replace('"', '""')
    search_path = re.sub(r"([\\\s])", r"\\\1", f'"{schema}"')
    options = {"options": f"-c search_path={search_path}", **extra.pop("OPTIONS", {})}
    named = {name.upper(): params.get(name, "") for name in ("user", "password", "host", "port")}
    return {"ENGINE": "django.db.backends.postgresql", "NAME": params["dbname"], **named, "OPTIONS": options, **extra}


class Project:
    """The project with these databases, backend options and further settings."""

    def __init__(self, folder: Path, database: dict[str, Any], options: Any = None, site: Path = SITE, **settings: Any) -> None:
        self.folder = folder
        self.site = site
        self.settings = {
            "DATABASES": {"default": database, **settings.pop("databases", {})},
            "TASKS": {"default": {"BACKEND": "rota.django.RotaBackend", "QUEUES": [], "OPTIONS": options or {}}},
            **settings,
        }

    def manage(self, *args: str, status: int = 0) -> str:
        """Run `manage.py` and return its output."""
        return self._run([self.site / "manage.py", *args], status)

    def scenario(self, *names: str) -> str:
        """Migrate, then run these functions of `scenarios.py` in one process."""
        return self._run([self.site / "scenarios.py", *names], 0)

    @contextmanager
    def worker(self, *args: str) -> Iterator[Path]:
        """Run `manage.py rota worker` during the block, and yield the path of its log."""
        log = self.folder / "worker.log"
        command = [sys.executable, self.site / "manage.py", "rota", "worker", *args]
        with (
            log.open("w") as out,
            subprocess.Popen(command, stdout=out, stderr=out, env=self._env(), cwd=self.folder) as worker,
        ):
            try:
                yield log
            finally:
                worker.terminate()
                status = worker.wait(60)
                print(log.read_text())
        assert status == 0

    def _run(self, args: list[Any], status: int, **env: str) -> str:
        done = warm.run([sys.executable, *args], capture_output=True, text=True, env=self._env() | env, cwd=self.folder)
        assert done.returncode == status, done.stderr[-1000:]
        return done.stdout + done.stderr

    def _env(self) -> dict[str, str]:
        return {**os.environ, "DJANGO_SETTINGS_MODULE": "site_settings", "SITE_SETTINGS": json.dumps(self.settings)}


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 90
    while not condition():
        assert time.monotonic() < deadline, "the condition never became true"
        time.sleep(0.05)
