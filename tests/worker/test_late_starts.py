"""Rate-limited jobs that were delayed by the same cause do not all start together."""

import asyncio
import threading
import time

import pytest

from rota import Limit, Rota, current_job
from rota.model import ClaimRequest
from rota.tasks.limits.registry import WithMargins
from rota.testing.contract.helpers import NOW, join
from support.patience import PATIENCE
from support.workers import eventually, working

JOBS = 3


@pytest.mark.parametrize("kind", ["hook", "hook of an async task", "resource", "async resource"])
def test_jobs_are_spaced_out_after_a_common_wait(store_url, kind):
    arrived = set()
    starts = []
    released = threading.Event()

    with Rota(store_url) as app:

        @app.resource(queues=["other"])
        def client():
            released.wait(PATIENCE)
            yield

        async def wait_in_hook(job):
            arrived.add(job.id)
            await asyncio.to_thread(released.wait, PATIENCE)
            yield

        def call():
            arrived.add(current_job().id)
            if kind == "resource":
                client.get()
            starts.append(time.monotonic())

        async def acall():
            arrived.add(current_job().id)
            if kind == "async resource":
                await client.aget()
            starts.append(time.monotonic())

        if "hook" in kind:
            app.around(wait_in_hook)
        task = app.task(acall if "async" in kind else call, name="call", rate="20/s", at_most_once=True)
        jobs = [task.enqueue() for _ in range(JOBS)]
        with working(app, queues=["default"]):
            eventually(lambda: len(arrived) == JOBS)
            time.sleep(0.3)  # so that every start time is long past
            released_at = time.monotonic()
            released.set()
            assert [job.wait(PATIENCE).status for job in jobs] == ["succeeded"] * JOBS
    assert len(starts) == JOBS
    assert max(starts) - released_at > (JOBS - 1) / 20


def test_a_late_job_under_a_slow_rate_does_not_wait_for_the_next_interval(store_url):
    with Rota(store_url) as app:

        @app.around
        def slow(job):
            time.sleep(0.3)
            yield

        job = app.task(lambda: None, name="call", rate="1/h").enqueue()
        with working(app):
            assert job.wait(PATIENCE).status == "succeeded"


@pytest.mark.all_stores(quick=True)
def test_starts_under_a_keys_overridden_rate_are_spaced_with_a_margin(store_url):
    with Rota(store_url) as app:
        task = app.task(lambda account: None, name="call", rate=Limit("1/s", key=lambda account: account, name="api"))
        app.set_limit("api", "20/s", key="big")
        task.enqueue_many([("big",), ("big",)])
        request = ClaimRequest(join(app.store, NOW, tasks=["call"]), ("default",), 2, slots=2, starts=2)
        first, second = sorted(app.store.admit(request, WithMargins(app._core.limit_registry)).starts.starts.values())
    assert second - first == 51_250
