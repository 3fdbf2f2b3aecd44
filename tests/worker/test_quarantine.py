"""A job that waits to run alone, because it was repeatedly lost with its worker, obeys an operator's commands."""

from __future__ import annotations

import threading

import pytest

from rota import Rota, State
from support.app_helpers import claimed
from support.patience import PATIENCE
from support.workers import eventually, working

LOSSES = 4


@pytest.mark.parametrize("paused", ["queue", "task"])
def test_a_pause_releases_a_quarantined_job_without_using_an_attempt(
    app: Rota, go: threading.Event, paused: str, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("rota.worker.dispatch.quarantine.MIN_DRAIN_TIMEOUT", 10 * PATIENCE)
    busy, begun = threading.Event(), threading.Event()
    suspect = app.task(name="crash", queue="elsewhere", max_attempts=9)(begun.set).enqueue()
    for _ in range(LOSSES):
        worker, _ = claimed(app, queue="elsewhere")
        app.store.expire(worker, None)
        assert len(app.store.rescue(1).lost) == 1
    neighbour = app.task(name="long")(lambda: (busy.set(), go.wait())).enqueue()
    with working(app, queues=["default"], poll=0.05):
        assert busy.wait(PATIENCE)
        app.edit(suspect.id, queue="default")
        eventually(lambda: "it will run alone" in caplog.text)
        app.pause("default") if paused == "queue" else app.pause_task("crash")
        eventually(lambda: suspect.refresh().status is State.QUEUED)
        go.set()
        assert neighbour.wait(PATIENCE).status is State.SUCCEEDED
    assert (suspect.refresh().status, suspect.attempt, begun.is_set()) == (State.QUEUED, LOSSES, False)
