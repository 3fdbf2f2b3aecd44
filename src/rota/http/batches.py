"""Lets concurrent requests share one hand-over to a thread, and thereby their round trips to the store."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextvars import Context
from typing import Generic, TypeVar

from rota._utils.loops import running_loop
from rota.app import Rota

T = TypeVar("T")


class Batches(Generic[T]):
    """Passes items to `handle` in a thread. Those of one app and event loop that arrive meanwhile form the next batch."""

    def __init__(self, handle: Callable[[Rota, list[T]], None]) -> None:
        self._handle = handle
        self._open: dict[tuple[asyncio.AbstractEventLoop, Rota], tuple[dict[asyncio.Future[None], T], asyncio.Task[None]]] = {}

    async def submit(self, app: Rota, item: T) -> None:
        """Return once the item is handled. An error of `handle` is raised for the whole batch."""
        if (loop := running_loop()) is None:
            return await self._in_thread(app, [item])
        if (loop, app) not in self._open:
            self._open[loop, app] = {}, loop.create_task(self._serve(loop, app), context=Context())  # not the first caller's
        done: asyncio.Future[None] = loop.create_future()
        self._open[loop, app][0][done] = item
        return await done

    async def _serve(self, loop: asyncio.AbstractEventLoop, app: Rota) -> None:
        try:
            await asyncio.sleep(0)  # an eager task starts before it is registered
            waiting, _ = self._open[loop, app]
            while batch := dict(waiting):
                error = None
                try:
                    await self._in_thread(app, list(batch.values()))
                except Exception as raised:  # noqa: BLE001  # passed to the callers
                    error = raised
                for done in batch:
                    del waiting[done]
                    if not done.cancelled():
                        done.set_result(None) if error is None else done.set_exception(error)
        finally:
            for done in self._open.pop((loop, app))[0]:
                done.cancel()

    async def _in_thread(self, app: Rota, items: list[T]) -> None:
        await app._core.client.in_thread(lambda: self._handle(app, items), may_wait=True)
