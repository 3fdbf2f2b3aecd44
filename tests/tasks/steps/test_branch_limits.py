"""What a job does about branches that Rota cannot see, and how it explains several waits."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from queue import SimpleQueue

import pytest

from rota import Rota, current_job
from rota.execution.steps import run
from rota.execution.steps.replay import Replay
from rota.testing import Clock


@pytest.fixture
def app():
    with Rota("memory://", clock=Clock()) as app:
        yield app


def test_explain_names_the_sleep_that_ends_first(app):
    @app.task
    async def order() -> None:
        await asyncio.gather(*(current_job().asleep(name, name) for name in ("2d", "1h", "7d")))

    job = order.enqueue()
    app.drain()
    assert "It sleeps in the step '1h'." in str(job.explain())


def test_a_thread_that_rota_cannot_see_gets_one_more_run_and_a_warning_and_its_sleep_counts(app, monkeypatch):
    monkeypatch.setattr(Replay, "timeout", 0.05)

    @app.task
    def order() -> None:
        jobs = SimpleQueue()
        with ThreadPoolExecutor(2) as pool:
            pool.submit(lambda: jobs.get().step("request", pytest.fail))
            pool.submit(lambda: jobs.get().sleep("nap", "1h"))
            try:
                current_job().receive("webhook")
            finally:
                jobs.put(current_job())
                jobs.put(current_job())

    job = order.enqueue()
    assert [event.wait for event in app.drain()] == [0, 3600 * 10**6]
    assert ["until the job wakes" in step.error for step in job.steps() if step.kind == "warning"] == [True]


def test_a_coroutine_that_spins_does_not_keep_the_job_from_suspending(app, monkeypatch):
    monkeypatch.setattr(run, "_BUSY_SECONDS", 0.1)

    async def spin():
        while True:  # noqa: ASYNC110
            await asyncio.sleep(0)

    @app.task
    async def order() -> None:
        async with asyncio.TaskGroup() as group:
            group.create_task(spin())
            group.create_task(current_job().areceive("go"))

    job = order.enqueue()
    app.drain()
    assert job.refresh().status == "scheduled"
