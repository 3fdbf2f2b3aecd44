"""An outage of the store costs a healthy worker no job, whoever reaches the store first afterwards."""

from __future__ import annotations

import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import pytest

from rota import Rota
from rota._utils.clock import machine_now
from rota.model import State
from rota.rules.workers import leases
from rota.worker import Worker
from support.app_helpers import claimed
from support.fault_proxy import FaultProxy
from support.patience import PATIENCE
from support.stores import only_full
from support.workers import eventually, working

pytestmark = pytest.mark.all_stores


def burst(app: Rota) -> None:
    with working(app, burst=True) as worker:
        assert worker.wait(PATIENCE)


def long_lived(app: Rota) -> None:
    with working(app):
        eventually(lambda: not any(job.status is not State.SUCCEEDED for job in app.jobs()))


RESCUERS = pytest.mark.parametrize("rescue", [only_full(Rota.run_one), Rota.drain, burst, long_lived])


@pytest.mark.slow
@pytest.mark.parametrize("store_url", ["postgres", "redis"], indirect=True)
@RESCUERS
def test_a_worker_that_returns_after_its_lease_keeps_its_job(
    app: Rota, store_url: str, go: threading.Event, rescue: Callable[[Rota], object], monkeypatch: pytest.MonkeyPatch
) -> None:
    grace = leases.grace
    monkeypatch.setattr(leases, "grace", lambda worker: 60 * grace(worker))  # that of a lease of a minute
    begun = threading.Event()
    with FaultProxy.before(store_url) as proxy, Rota(proxy.url) as distant, ThreadPoolExecutor() as threads:
        distant.task(name="export", max_attempts=1)(lambda: (begun.set(), go.wait(PATIENCE)))
        with working(distant, lease=1) as worker:
            job = distant.send("export")
            assert begun.wait(PATIENCE)
            proxy.silence()
            eventually(lambda: app.workers()[0].lease_until < machine_now())
            rescuing = threads.submit(rescue, app)
            eventually(lambda: rescuing.done() or len(app.workers()) != 1)
            threading.Event().wait(0.3)  # the rescuer is first
            proxy.restore()
            for link in proxy.links:
                link.cut()
            eventually(lambda: any(row.id == worker.id and row.lease_until > machine_now() for row in app.workers()))
            go.set()
            rescuing.result(PATIENCE)
            done = app.get(job.id).wait(PATIENCE)
    assert (done.status, done.attempt) == (State.SUCCEEDED, 1)


@RESCUERS
def test_a_dead_workers_job_is_rescued_by_a_worker_that_starts_later(app: Rota, rescue: Callable[[Rota], object]) -> None:
    app.task(name="export")(lambda: None)
    job = app.send("export")
    claimed(app, seconds=0.5)
    eventually(lambda: app.workers()[0].lease_until < machine_now())
    rescue(app)
    assert (job.refresh().status, job.attempt) == (State.SUCCEEDED, 2)


def test_a_burst_does_not_wait_for_a_dead_worker_without_jobs(app: Rota) -> None:
    row = Worker(app, lease=3600)._registration.row
    app.store.join(row, machine_now() - 2 * row.lease)
    burst(app)
    assert app.workers() == []
