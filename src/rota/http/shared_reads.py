"""Combines the reads of concurrent requests into one read of the store."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from typing import Generic, TypeVar

from rota._utils.loops import running_loop
from rota.app import Rota

K = TypeVar("K")
T = TypeVar("T")


class SharedRead(Generic[K, T]):
    """Calls `read` in a thread, once for all items that are requested of an app in one turn of an event loop.

    Every caller gets the whole result, or its error. The read starts after the call, so it sees all earlier writes.
    """

    def __init__(self, read: Callable[[Rota, list[K]], T]) -> None:
        self._read = read
        self._next: dict[tuple[asyncio.AbstractEventLoop, Rota], tuple[list[K], asyncio.Task[T]]] = {}

    async def __call__(self, app: Rota, items: Iterable[K]) -> T:
        if (loop := running_loop()) is None:
            return await app._in_thread(lambda: self._read(app, list(items)))
        if (loop, app) not in self._next:
            self._next[loop, app] = [], loop.create_task(self._run(loop, app))
        wanted, task = self._next[loop, app]
        wanted += items
        return await asyncio.shield(task)

    async def _run(self, loop: asyncio.AbstractEventLoop, app: Rota) -> T:
        try:
            await asyncio.sleep(0)  # an eager task starts before it is registered
        finally:
            items, _ = self._next.pop((loop, app))
        return await app._in_thread(lambda: self._read(app, items))
