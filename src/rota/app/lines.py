"""Lines in which coroutines wait, without a thread or a connection, for a lock of someone's open transaction."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Awaitable, Callable, Hashable
from typing import TYPE_CHECKING, TypeVar

from rota._utils.clock import monotonic
from rota.stores.base.row_locks import Locked, Try, retry_delay

if TYPE_CHECKING:
    from asyncio import Event

T = TypeVar("T")


class _Line:
    """The unfinished calls of one event loop that need the same lock."""

    def __init__(self) -> None:
        self.turns: OrderedDict[Event, None] = OrderedDict()
        """An event for each call, in the order of arrival. It is set when the calls before it have ended."""
        self.is_blocked = False


class Lines:
    """Calls run concurrently until one raises `Locked`. From then on, those of its line run in their order of arrival."""

    def __init__(self) -> None:
        self._lines: dict[Hashable, _Line] = {}

    async def run(self, name: Hashable, attempt: Callable[[Try], Awaitable[T]]) -> T:
        """Repeat `attempt` while it raises `Locked`, for as long as the database's settings allow waiting."""
        import asyncio

        began = monotonic()
        loop = asyncio.get_running_loop()
        line = self._lines.setdefault((loop, name), _Line())
        turn = asyncio.Event()
        if not line.turns:
            turn.set()
        line.turns[turn] = None
        try:
            if not line.is_blocked:
                try:
                    return await attempt(Try(began, again=False))
                except Locked:
                    line.is_blocked = True
            # A call that waits for its turn starts over, because the long transaction has probably ended by then. If it polled
            # slowly, every short transaction of another writer would stall the whole line.
            again = turn.is_set()
            await turn.wait()
            turn_began = monotonic()
            while True:
                try:
                    return await attempt(Try(began, again))
                except Locked as locked:
                    if locked.timeout is not None and monotonic() - began >= locked.timeout:
                        raise
                await asyncio.sleep(retry_delay(monotonic() - turn_began))
                again = True
        finally:
            del line.turns[turn]
            if not line.turns:
                del self._lines[loop, name]
            elif not loop.is_closed():  # the garbage collector also ends the calls of a closed loop
                next(iter(line.turns)).set()
