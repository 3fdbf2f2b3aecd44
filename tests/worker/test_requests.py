"""Workers obey requests to be quiet, to resume and to stop."""

from __future__ import annotations

import asyncio
import threading

import pytest
from msgspec.structs import replace

from rota import ConfigError, NotSupported, Rota, RotaError, WaitTimeout, current_job
from rota.admin import unfinished_counts
from rota.admin.health import check as health
from rota.admin.health.wait_limits import WaitLimits
from rota.execution.attempt import Attempt
from rota.metrics import Collector
from rota.model import ClaimRequest
from rota.testing.contract.helpers import worker_row
from support.app_helpers import states
from support.patience import PATIENCE
from support.workers import eventually, working

LEASE = 3.0


def is_quiet(app: Rota) -> bool:
    return [each.quiet for each in app.workers()] == [True]


def register(app: Rota, name: str, **fields: object) -> str:
    """Register a worker that never reads its request."""
    row = replace(worker_row(**fields), name=name)
    app.store.join(row)
    return row.id


@pytest.mark.all_stores(quick=True)
@pytest.mark.parametrize("limit", [None, 1])
@pytest.mark.slow(unless="sqlite-None|redis-1")
def test_a_quiet_worker_finishes_its_job_undisturbed_and_starts_no_other(app: Rota, go: threading.Event, limit) -> None:
    began = threading.Event()

    @app.task(name="slow", keep_result=True, concurrency=limit)
    def slow() -> bool:
        began.set()
        go.wait(PATIENCE)
        return current_job().should_stop

    first, second = slow.enqueue(), slow.enqueue()
    with working(app, name="w", concurrency=2 if limit else 1):
        assert began.wait(PATIENCE)
        assert [each.name for each in app.quiet_workers("w")] == ["w"]
        eventually(lambda: is_quiet(app))
        with pytest.raises(WaitTimeout, match="worker w to be quiet"):
            app.quiet_workers("w", wait=True, timeout=0)
        go.set()
        app.quiet_workers("*", wait=True, timeout=PATIENCE)
        assert (first.wait(PATIENCE).result(), states(second)[0] in ("queued", "held")) == (False, True)
        app.resume_workers("w", wait=True, timeout=PATIENCE)
        assert not is_quiet(app)
        assert second.wait(PATIENCE).result() is False


@pytest.mark.all_stores
def test_new_jobs_go_to_the_other_worker_without_a_poll(app: Rota) -> None:
    task = app.task(lambda: None, name="task")
    with working(app, name="other", poll=600) as other, working(app, name="w", lease=LEASE, poll=600):
        eventually(lambda: [each.asleep for each in app.workers()] == [True, True])
        app.quiet_workers("w", wait=True, timeout=PATIENCE)
        jobs = [task.enqueue().wait(PATIENCE) for _ in range(20)]
        assert {(row.worker, row.claim) for row in app.store.get([job.id for job in jobs])} == {(other.id, 1)}


def test_jobs_that_wait_for_a_slot_or_a_start_time_are_released(app: Rota, go: threading.Event, monkeypatch) -> None:
    monkeypatch.setattr("rota.worker.dispatch.fetcher.MAX_WAIT_SECONDS", 600)
    task = app.task(lambda: go.wait(PATIENCE), name="task")
    job = task.enqueue()
    with working(app, name="w", concurrency=1, queues=["default"]) as worker:
        eventually(lambda: worker._slots.in_flight)
        later = [task.using(queue="elsewhere").enqueue() for _ in range(2)]
        waiting, paced = (
            Attempt(each, task, worker.id) for each in app.store.claim(ClaimRequest(worker.id, ("elsewhere",), 2))
        )
        worker._slots.add([waiting])
        worker._slots.defer([paced])
        app.quiet_workers("w")
        eventually(lambda: states(job, *later) == ["running", "queued", "queued"])
        go.set()


def test_a_quiet_worker_serves_no_queue_and_stays_quiet_after_a_lost_lease(app: Rota) -> None:
    task = app.task(lambda: None, name="task")
    with working(app, name="w 1", lease=LEASE) as worker:
        eventually(app.workers)
        app.quiet_workers(first := worker.id, wait=True, timeout=PATIENCE)
        app.store.leave(first)
        eventually(lambda: worker.id != first and is_quiet(app))
        job = task.enqueue()
        remedy = "resume a quiet one with rota workers resume 'w 1'"
        assert remedy in str(job.explain())
        counts = [replace(each, oldest=0) for each in unfinished_counts(app.store)]
        assert any(remedy in each.text for each in health.check(app.store, WaitLimits(), None, counts=counts))
        values = {each.name: each.samples[0].value for each in Collector(app).collect() if each.samples}
        assert (values["rota_workers"], values["rota_queue_workers"], values["rota_worker_slots"]) == (1, 0, 0)
        assert (worker.health().live, worker.health().problem) == (True, "quiet")


def test_a_stop_is_a_graceful_shutdown_that_cannot_be_undone(app: Rota, go: threading.Event) -> None:
    began, asked_to_stop = threading.Event(), threading.Event()

    @app.task(name="slow")
    def slow() -> None:
        began.set()
        eventually(lambda: current_job().should_stop)
        asked_to_stop.set()
        go.wait(PATIENCE)

    job = slow.enqueue()
    with working(app, name="w", shutdown_timeout=PATIENCE) as worker:
        assert began.wait(PATIENCE)
        app.stop_workers("w")
        assert asked_to_stop.wait(PATIENCE)
        with pytest.raises(NotSupported, match="a shutdown cannot be undone"):
            app.resume_workers("w")
        go.set()
        asyncio.run(app.astop_workers("*", wait=True, timeout=PATIENCE))
        assert (app.workers(), states(job), worker.wait(PATIENCE), worker.trouble) == ([], ["succeeded"], True, None)


def test_an_older_worker_is_named_and_the_others_are_asked(app: Rota) -> None:
    register(app, "old"), register(app, "new", takes_requests=True)
    with pytest.raises(NotSupported, match=r"^worker old cannot be asked to be quiet: .*; asked worker new to be quiet$"):
        app.quiet_workers("*", wait=True)
    assert {each.name: each.request for each in app.workers()} == {"old": None, "new": "quiet"}
    assert [each.name for each in app.resume_workers("*")] == ["new"]
    with pytest.raises(ConfigError, match=r"no live worker has the name or id 'nwe': the store has 2 workers \(new, old\)"):
        app.stop_workers("nwe")
    with pytest.raises(ConfigError, match="a timeout has no effect without waiting"):
        app.stop_workers("new", timeout=5)


@pytest.mark.parametrize("cause", ["lost its lease", "has since got the request 'resume'"])
def test_a_wait_that_cannot_succeed_ends_with_an_error(app: Rota, cause: str) -> None:
    id = register(app, "w", takes_requests=True)

    async def main() -> None:
        waiting = asyncio.create_task(app.aquiet_workers("w", wait=True, timeout=PATIENCE))
        await asyncio.to_thread(eventually, lambda: app.workers()[0].request)
        app.store.expire(id) if "lease" in cause else await app.aresume_workers("w")
        await waiting

    with pytest.raises(RotaError, match=cause):
        asyncio.run(main())


def test_an_embedded_workers_successor_stays_quiet_and_a_stop_is_final(app: Rota) -> None:
    with app.beside(name="w", lease=LEASE) as embedded:
        eventually(app.workers)
        app.quiet_workers("w", wait=True, timeout=PATIENCE)
        job = app.task(lambda: None, name="later").enqueue()
        eventually(lambda: [(each.quiet, each.tasks) for each in app.workers()] == [(True, ["later"])])
        restarter = embedded._restarter
        app.stop_workers("w", wait=True, timeout=PATIENCE)
        assert restarter._ended.wait(PATIENCE)
        assert (embedded.alive, app.workers(), states(job)) == (False, [], ["queued"])
        embedded.start()
        assert job.wait(PATIENCE).status == "succeeded"
