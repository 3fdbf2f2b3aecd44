"""Returns the saved outcomes of concurrent async steps in the order in which the task first got them."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable
from heapq import heappop, heappush
from itertools import count

from rota._utils.threads import in_new_thread

_QUIET_ITERATIONS = 12
"""Iterations of the event loop in which an outcome reaches those who await it, and they get to their next step."""


class ReplayOrder:
    """The order of one run's steps on one event loop."""

    def __init__(self) -> None:
        self._last: tuple[threading.Event, asyncio.Event] | None = None
        """Whether the latest call of `in_thread` has ended, and whether it has returned."""
        self._waiting: list[tuple[float, int, asyncio.Future[None]]] = []
        self._numbers = count()
        self._quiet = 0

    async def in_thread(self, call: Callable[[], object]) -> None:
        """Run a blocking call after the earlier ones, and return after them. It runs even if the caller is cancelled."""
        before, own = self._last, (threading.Event(), asyncio.Event())
        self._last = own

        def run() -> None:
            try:
                if before is not None:
                    before[0].wait()
                call()
            finally:
                own[0].set()

        try:
            await in_new_thread(run)
            if before is not None:
                await before[1].wait()
        finally:
            own[1].set()

    async def turn(self, position: float) -> None:
        """Wait until no step with a lower position is waiting."""
        loop = asyncio.get_running_loop()
        if not self._waiting:
            loop.call_soon(self._advance, loop)
        future = loop.create_future()
        heappush(self._waiting, (position, next(self._numbers), future))
        self._quiet = 0
        await future

    def _advance(self, loop: asyncio.AbstractEventLoop) -> None:
        self._quiet += 1
        if self._quiet > _QUIET_ITERATIONS:
            self._quiet = 0
            if not (future := heappop(self._waiting)[2]).done():
                future.set_result(None)
        if self._waiting:
            loop.call_soon(self._advance, loop)
