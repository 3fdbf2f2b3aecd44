"""An async `around` hook of a sync task is entered and left in one asyncio task."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import anyio
import pytest

from rota import CurrentJob, Rota, current_job
from support.hook_helpers import work
from support.patience import PATIENCE
from support.workers import working


def test_a_task_group_surrounds_sync_tasks_and_their_after_hooks(here: Rota, caplog: pytest.LogCaptureFixture) -> None:
    left: list[str] = []

    @asynccontextmanager
    async def heartbeat() -> AsyncIterator[None]:
        async with anyio.create_task_group() as group:
            group.start_soon(anyio.sleep_forever)
            yield
            group.cancel_scope.cancel()
        left.append(current_job().task)

    here.wrap_jobs(heartbeat)
    here.on_success(lambda job, result: left.append("success"))
    assert work(here, here.task(name="plain", max_attempts=1)(lambda: None)) == "succeeded"
    assert (left, caplog.text) == (["plain", "success", "plain"], "")


@pytest.mark.parametrize("library", ["asyncio", "anyio"])
def test_a_hook_stays_entered_if_its_timeout_expires_during_a_sync_task(memory: Rota, library: str) -> None:
    events: list[object] = []
    expire = []

    @memory.around
    async def limit(job: CurrentJob) -> AsyncIterator[None]:
        loop = asyncio.get_running_loop()

        async def expire_now() -> None:
            timeout.reschedule(0) if library == "asyncio" else scope.cancel()
            for _ in range(10):
                await asyncio.sleep(0)

        with anyio.CancelScope() as scope:
            async with asyncio.timeout(None) as timeout:
                expire.append(lambda: asyncio.run_coroutine_threadsafe(expire_now(), loop).result(PATIENCE))
                yield
                events.append("left")
                task = asyncio.current_task()
                assert task is not None
                events.append(task.cancelling())  # more than one would be a busy loop

    @memory.task(name="plain", max_attempts=1)
    def plain() -> None:
        expire[0]()
        events.append("ran")

    with working(memory):
        assert plain.enqueue().wait(PATIENCE).status == "succeeded"
    assert events == ["ran", "left", 1 if library == "asyncio" else 0]


def test_an_ending_loop_cancels_the_hook_and_does_not_wait_for_its_sync_task(memory: Rota) -> None:
    started, finish = threading.Event(), threading.Event()
    events: list[str] = []

    @memory.around
    async def scoped(job: CurrentJob) -> AsyncIterator[None]:
        with anyio.CancelScope():
            try:
                yield
            except asyncio.CancelledError:
                events.append("cancelled")
                raise

    @memory.task(name="plain", max_attempts=1)
    def plain() -> None:
        started.set()
        finish.wait(PATIENCE)
        events.append("ran")

    async def main() -> None:
        await worker.astart()
        await asyncio.to_thread(started.wait, PATIENCE)

    job = plain.enqueue()
    worker = memory.beside()
    try:
        asyncio.run(main())
        finish.set()
        assert job.wait(PATIENCE).status == "succeeded"
    finally:
        finish.set()
        worker.stop()
    assert events == ["cancelled", "ran"]
