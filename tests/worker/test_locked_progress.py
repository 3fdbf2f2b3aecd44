"""A task's own transaction on the store's SQLite file holds up its progress, and the worker logs why."""

from __future__ import annotations

import sqlite3
import time
from contextlib import closing
from pathlib import Path

import pytest

from rota import Rota, current_job


def test_progress_that_a_tasks_own_transaction_blocks_is_logged_once(
    shop_db: Path, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rota.worker.heartbeat._BLOCKED_AFTER", 0.1)
    with Rota(f"sqlite:///{shop_db}", patience=0.2) as app:

        @app.task(name="load")
        def load() -> None:
            with closing(sqlite3.connect(shop_db, timeout=60)) as shop:
                shop.execute("begin immediate")
                current_job().progress(1, 2)
                while caplog.text.count("the heartbeat cannot reach") < 2 and not current_job().should_stop:
                    time.sleep(0.05)

        job = load.enqueue()
        with app.beside():
            assert job.wait(60).status == "succeeded"
    assert caplog.text.count("the progress of load could not be saved") == 1
