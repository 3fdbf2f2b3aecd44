"""A worker closes the connections that it no longer uses."""

from __future__ import annotations

from contextlib import ExitStack

import pytest

from rota import Rota
from rota.stores.shared import lifecycle
from support.patience import PATIENCE
from support.workers import eventually, working


@pytest.mark.parametrize("store_url", ["postgres"], indirect=True)
def test_a_worker_closes_the_connections_that_its_jobs_have_left_idle(app: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    task = app.task(lambda: 7, name="task")
    database = app.store._database
    with working(app):
        with ExitStack() as burst:
            connections = [burst.enter_context(database._pool.session(database._queries)).driver() for _ in range(3)]
        monkeypatch.setattr(lifecycle.close_unused, "__defaults__", (0.01,))
        eventually(lambda: all(connection.closed for connection in connections))
        assert task.enqueue().wait(PATIENCE).status == "succeeded"
