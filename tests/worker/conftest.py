"""An app on a real store for each test of the worker."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from rota import Rota
from support import never_imported
from worker import isolated_tasks
from worker.sql_stores import effects_url, jobs_db, postgres_url, shop_db
from worker.timers import start_timeout

__all__ = ["effects_url", "jobs_db", "postgres_url", "shop_db", "start_timeout"]  # fixtures


@pytest.fixture(autouse=True)
def frequent_heartbeats(monkeypatch: pytest.MonkeyPatch) -> None:
    """Send ten heartbeats a second while jobs run, instead of one, so that a cancellation arrives sooner."""
    monkeypatch.setattr("rota.worker.heartbeat._BUSY_INTERVAL", 0.1)


@pytest.fixture
def app(store_url: str) -> Iterator[Rota]:
    with Rota(store_url) as app:
        yield app


@pytest.fixture
def isolated(store_url: str) -> Iterator[Rota]:
    """The app of `isolated_tasks`, whose tasks stand at the top of a module, where their own processes find them."""
    isolated_tasks.app.url = store_url
    with isolated_tasks.app as app:
        yield app


@pytest.fixture
def endless_import(store_url: str) -> Iterator[Rota]:
    """The app of `never_imported`, whose isolated tasks' processes never reach the task function."""
    never_imported.app.url = store_url
    with never_imported.app as app:
        yield app


@pytest.fixture
def execution_log(tmp_path: Path) -> Path:
    return tmp_path / "ledger"


@pytest.fixture
def go() -> Iterator[threading.Event]:
    """An event for task functions to wait for. It is set at the end of the test at the latest."""
    event = threading.Event()
    yield event
    event.set()
