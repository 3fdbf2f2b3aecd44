"""Lines in which coroutines wait, without a thread or a connection, for a lock of someone's open transaction."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Awaitable, Callable, Hashable
from itertools import islice
from typing import TYPE_CHECKING, TypeVar

from rota._utils.clock import monotonic
from rota.stores.base.row_locks import Locked, Try, retry_delay

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop, Event

T = TypeVar("T")

_TOGETHER = 8
"""How many calls follow one that got the lock. One at a time, each could find another writer's transaction before it."""


class _Line:
    """The unfinished calls of one event loop that need the same lock."""

    def __init__(self) -> None:
        self.turns: OrderedDict[Event, None] = OrderedDict()
        """An event for each call, in the order of arrival. It is set while the call may try."""
        self.is_blocked = False
        """Whether a call has raised `Locked`, so that new calls wait for their turn."""
        self.locked_since: float | None = None
        """When a call first raised `Locked`, if none has succeeded since."""

    def let_try(self, count: int) -> None:
        for turn in islice(self.turns, count):
            turn.set()

    async def call(self, turn: Event, attempt: Callable[[Try], Awaitable[T]]) -> T:
        import asyncio

        arrived = monotonic()
        polls_since: float | None = None
        while True:
            await turn.wait()
            began = None if self.locked_since is None else max(arrived, self.locked_since)
            try:
                result = await attempt(Try(began, again=polls_since is not None))
            except Locked as locked:
                now = monotonic()
                if began is not None and locked.timeout is not None and now - began >= locked.timeout:
                    raise
                self.is_blocked = True
                if self.locked_since is None:
                    self.locked_since = now
                if turn is next(iter(self.turns)):
                    if polls_since is None:
                        polls_since = now
                    await asyncio.sleep(retry_delay(now - polls_since))
                else:
                    turn.clear()
            else:
                self.locked_since = None
                return result


class Lines:
    """Calls run concurrently until one raises `Locked`. Then only the first call of that line polls, and the others wait."""

    def __init__(self) -> None:
        self._lines: dict[tuple[AbstractEventLoop, Hashable], _Line] = {}

    async def run(self, name: Hashable, attempt: Callable[[Try], Awaitable[T]]) -> T:
        """Repeat `attempt` while it raises `Locked`, for as long as the database's settings allow waiting."""
        import asyncio

        loop = asyncio.get_running_loop()
        line = self._lines.setdefault((loop, name), _Line())
        turn = asyncio.Event()
        if not line.is_blocked:
            turn.set()
        line.turns[turn] = None
        try:
            return await line.call(turn, attempt)
        finally:
            del line.turns[turn]
            if not line.turns:
                del self._lines[loop, name]
            elif not loop.is_closed():  # the garbage collector also ends the calls of a closed loop
                line.let_try(_TOGETHER if line.locked_since is None else 1)

    async def drain(self) -> None:
        """Wait until this event loop's present calls have ended."""
        import asyncio

        loop = asyncio.get_running_loop()
        for (its_loop, _), line in list(self._lines.items()):
            if its_loop is loop:
                turns = set(line.turns)
                while not turns.isdisjoint(line.turns):  # noqa: ASYNC110
                    await asyncio.sleep(retry_delay(0))
