"""Helpers for tests of hooks: sync and async tasks and hooks, and running one job to its end."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator
from contextvars import ContextVar
from typing import Any

from rota import CurrentJob, Rota, Task

marker: ContextVar[str] = ContextVar("marker", default="nothing")


def work(app: Rota, task: Task[..., Any, Any]) -> str:
    """Run one job of the task, and return how it ended."""
    job = task.enqueue()
    if not app.eager:
        app.drain()
        job.refresh()
    return f"{job.status}: {job.reason}" if job.reason else job.status.value


def sync_and_async_tasks(app: Rota, function: Callable[[], Any], **options: Any) -> list[Task[..., Any, Any]]:
    """Declare a sync task and an async task that both call `function`."""

    async def coroutine() -> Any:
        await asyncio.sleep(0)
        return function()

    def plain() -> Any:
        return function()

    return [app.task(name="plain", **options)(plain), app.task(name="coroutine", **options)(coroutine)]


def around_hooks(name: str, calls: list[str]) -> list[Any]:
    """The same hook as a generator function and as an asynchronous one."""

    def plain(job: CurrentJob) -> Iterator[None]:
        calls.append(f"{name} in")
        token = marker.set(f"{marker.get()} {name}")
        try:
            yield
        finally:
            marker.reset(token)
            calls.append(f"{name} out")

    async def coroutine(job: CurrentJob) -> AsyncIterator[None]:
        await asyncio.sleep(0)
        calls.append(f"{name} in")
        token = marker.set(f"{marker.get()} {name}")
        try:
            yield
        finally:
            await asyncio.sleep(0)
            marker.reset(token)
            calls.append(f"{name} out")

    return [plain, coroutine]
