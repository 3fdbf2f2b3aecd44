"""Lines in which coroutines wait, without a thread or a connection, for a lock of someone's open transaction."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Awaitable, Callable, Hashable, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, TypeVar

from rota._utils.clock import monotonic
from rota.stores.base.row_locks import Locked, Try, retry_delay

if TYPE_CHECKING:  # a worker loads this module at its start, and may never need asyncio
    from asyncio import AbstractEventLoop, Event, Future

    _Key = tuple[AbstractEventLoop, Hashable]

T = TypeVar("T")


class _Line:
    """The unfinished calls of one event loop that need the same locks."""

    def __init__(self) -> None:
        self.turns: OrderedDict[Event, None] = OrderedDict()
        """The event that wakes each call, in the order of arrival."""
        self.is_serial = False
        """Whether only the first call may try."""
        self._locked_since: float | None = None
        """When a call first raised `Locked`, if none has succeeded since."""

    async def wait_until_first(self, turn: Event) -> None:
        while turn is not next(iter(self.turns)):
            turn.clear()
            await turn.wait()

    async def poll(self, turn: Event, attempt: Callable[[Try], Awaitable[T]], arrived: float) -> T:
        """Repeat `attempt` while it raises `Locked`, for as long as the database's settings allow waiting."""
        import asyncio

        polls_since: float | None = None
        while True:
            if self.is_serial:
                await self.wait_until_first(turn)
            began = None if self._locked_since is None else max(arrived, self._locked_since)
            try:
                result = await attempt(Try(began, again=polls_since is not None))
            except Locked as locked:
                now = monotonic()
                if began is not None and locked.timeout is not None and now - began >= locked.timeout:
                    raise
                self.is_serial = True
                if self._locked_since is None:
                    self._locked_since = now
                if turn is next(iter(self.turns)):
                    if polls_since is None:
                        polls_since = now
                    await asyncio.sleep(retry_delay(now - polls_since))
            else:
                self._locked_since = None
                return result


class Lines:
    """Calls run concurrently until one raises `Locked`. The calls of that line then run one at a time, in their order.

    A cancelled call leaves its line.
    """

    def __init__(self) -> None:
        self._lines: dict[_Key, _Line] = {}
        self._batched: dict[_Key, set[Future[Any]]] = {}
        """The unfinished calls that `run_batched` has passed to the batcher."""

    async def run(self, name: Hashable, attempt: Callable[[Try], Awaitable[T]], *, in_order: bool = False) -> T:
        """Poll with `attempt` in the line of this name. With `in_order`, wait for earlier calls even if nothing is locked."""
        import asyncio

        arrived = monotonic()
        key = asyncio.get_running_loop(), name
        with self._joined(key) as (line, turn):
            if in_order:
                await line.wait_until_first(turn)
                if key in self._batched:
                    await asyncio.wait(self._batched[key])
            return await line.poll(turn, attempt, arrived)

    async def run_batched(self, name: Hashable, enqueue: Callable[[], Awaitable[T]]) -> T:
        """Wait for the line's earlier calls of `run`, and then call `enqueue`. The batcher keeps such calls in order."""
        import asyncio

        key = asyncio.get_running_loop(), name
        if key in self._lines:
            with self._joined(key) as (line, turn):
                await line.wait_until_first(turn)
        future = asyncio.ensure_future(enqueue())
        batched = self._batched.setdefault(key, set())
        batched.add(future)
        try:
            return await future
        finally:
            batched.remove(future)
            if not batched:
                del self._batched[key]

    async def drain(self) -> None:
        """Wait until this event loop's present calls have left their lines."""
        import asyncio

        loop = asyncio.get_running_loop()
        for (its_loop, _), line in list(self._lines.items()):
            if its_loop is loop:
                turns = set(line.turns)
                while not turns.isdisjoint(line.turns):  # noqa: ASYNC110
                    await asyncio.sleep(retry_delay(0))

    @contextmanager
    def _joined(self, key: _Key) -> Iterator[tuple[_Line, Event]]:
        import asyncio

        loop, _ = key
        line = self._lines.setdefault(key, _Line())
        turn = asyncio.Event()
        line.turns[turn] = None
        try:
            yield line, turn
        finally:
            del line.turns[turn]
            if not line.turns:
                del self._lines[key]
            elif not loop.is_closed():  # the garbage collector also ends the calls of a closed loop
                next(iter(line.turns)).set()
