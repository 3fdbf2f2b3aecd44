"""Returns the saved outcomes of concurrent async steps in the order in which the task first got them."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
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
        self._holds = 0
        self._advancing = False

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

    @contextmanager
    def held(self) -> Iterator[None]:
        """Give no step its turn while the caller finds out its own position."""
        self._holds += 1
        try:
            yield
        finally:
            self._holds -= 1
            self._restart()

    async def turn(self, position: float) -> None:
        """Wait until no step with a lower position is waiting."""
        future = asyncio.get_running_loop().create_future()
        heappush(self._waiting, (position, next(self._numbers), future))
        self._restart()
        await future

    def _restart(self) -> None:
        self._quiet = 0
        if self._waiting and not self._advancing and not (loop := self._waiting[0][2].get_loop()).is_closed():
            self._advancing = True
            loop.call_soon(self._advance, loop)

    def _advance(self, loop: asyncio.AbstractEventLoop) -> None:
        self._quiet += 1
        if self._quiet > _QUIET_ITERATIONS and not self._holds:
            self._quiet = 0
            if not (future := heappop(self._waiting)[2]).done():
                future.set_result(None)
        self._advancing = bool(self._waiting) and not self._holds
        if self._advancing:
            loop.call_soon(self._advance, loop)
