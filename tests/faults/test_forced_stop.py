"""After a second signal, a worker waits for an unresponsive store only as long as its jobs need."""

from __future__ import annotations

import threading
from pathlib import Path

import pytest

from rota import Rota
from rota.model import State
from rota.worker import Worker
from rota.worker.liveness import Health
from support.fault_proxy import FaultProxy
from support.patience import PATIENCE
from support.stores import ready_url
from support.workers import eventually

pytestmark = pytest.mark.slow


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["postgres", "redis"])
def test_an_idle_worker_gives_up_while_a_busy_one_still_releases_its_job(
    kind: str, request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rota.worker.watchdog._FORCED_GRACE", 2 * PATIENCE)  # that of a worker with jobs
    begun, go = threading.Event(), threading.Event()

    def slow() -> None:
        begun.set()
        go.wait(PATIENCE)

    with (
        ready_url(kind, request, tmp_path) as url,
        FaultProxy.before(url) as dead,
        FaultProxy.before(url) as late,
        Rota(dead.url) as idle_app,
        Rota(late.url) as busy_app,
    ):
        job = busy_app.task(slow).enqueue()
        idle, busy = Worker(idle_app, queues=["other"], poll=0.05), Worker(busy_app)
        try:
            busy.start()
            idle.start()
            assert begun.wait(PATIENCE)
            eventually(lambda: idle.health() == Health())
            dead.silence()
            late.silence()
            for worker in (idle, busy):
                worker.request_stop(600)
                worker.request_stop(0)
            eventually(lambda: idle._watchdog.gave_up)
            assert dead.happened.wait(PATIENCE)
            assert late.happened.wait(PATIENCE)
            late.restore()
            assert idle.wait(PATIENCE)
            assert busy.wait(PATIENCE)
            assert not busy._watchdog.gave_up
            assert job.refresh().status is State.QUEUED
        finally:
            go.set()
            dead.restore()
            late.restore()
            idle.stop()
            busy.stop()
