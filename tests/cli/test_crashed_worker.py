"""Commands report an embedded worker that has crashed."""

from __future__ import annotations

import pytest

from cli.conftest import Call
from rota import Rota
from rota.worker import Worker


@pytest.fixture
def crashed(call: Call, url: str) -> None:
    """The store knows of a worker that is down."""
    with Rota(url) as app:
        app.store.join(Worker(app, name="web-1").crash_row("OSError: the log is full", lease=60))


@pytest.mark.usefixtures("crashed")
def test_check_stats_and_workers_report_a_crashed_embedded_worker(call: Call) -> None:
    assert "fallen: the embedded worker web-1 crashed (OSError: the log is full); it is down" in call("check", status=1)
    assert "crashed" in call("stats")
    assert "crashed" in call("workers")
    (worker,) = call.json("stats")["workers"]
    assert (worker["name"], worker["concurrency"], worker["trouble"]) == ("web-1", 0, "OSError: the log is full")
