"""Lines in which coroutines wait for their turn at a lock, without a thread or a connection."""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Hashable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, TypeVar

from rota._utils.clock import monotonic
from rota.errors import StoreUnavailable
from rota.stores.base.row_locks import Locked, Try, retry_delay

T = TypeVar("T")

_Name = tuple[asyncio.AbstractEventLoop, Hashable]


class _Line:
    """The unfinished calls of one event loop that need the same lock."""

    def __init__(self) -> None:
        self.turns: OrderedDict[asyncio.Event, None] = OrderedDict()
        """The event that wakes each call, in the order of arrival."""
        self._locked_since: float | None = None
        """When a call first raised `Locked`, if none has succeeded since."""
        self._failures: list[tuple[float, StoreUnavailable]] = []
        """The latest two calls that found the store unavailable, if none has succeeded since."""

    async def wait_until_first(self, turn: asyncio.Event) -> None:
        while turn is not next(iter(self.turns)):
            turn.clear()
            await turn.wait()

    async def poll(self, attempt: Callable[[Try], Awaitable[T]], arrived: float) -> T:
        """Repeat `attempt` while it raises `Locked`, for as long as the database's settings allow waiting."""
        # The timeouts of a hung server must not add up, and one lost connection must not fail a whole line.
        if len(self._failures) == 2 and arrived < self._failures[0][0]:
            raise self._failures[1][1]
        polls_since: float | None = None
        while True:
            began = None if self._locked_since is None else max(arrived, self._locked_since)
            try:
                result = await attempt(Try(began, again=polls_since is not None))
            except Locked as locked:
                now = monotonic()
                if began is not None and locked.timeout is not None and now - began >= locked.timeout:
                    raise
                if self._locked_since is None:
                    self._locked_since = now
                if polls_since is None:
                    polls_since = now
                await asyncio.sleep(retry_delay(now - polls_since))
            except StoreUnavailable as error:
                self._failures = [*self._failures[-1:], (monotonic(), error)]
                raise
            else:
                self._locked_since = None
                self._failures = []
                return result


class Lines:
    """Makes the calls of each line one at a time, in the order of their arrival. A cancelled call leaves its lines."""

    def __init__(self) -> None:
        self._lines: dict[_Name, _Line] = {}
        self._submitted: dict[_Name, set[asyncio.Future[Any]]] = {}
        """The unfinished calls of `submit`."""

    async def run(self, names: Sequence[Hashable], attempt: Callable[[Try], Awaitable[T]]) -> T:
        """Poll with `attempt` once the earlier calls of all these lines have ended. The first name stands for all its locks."""
        arrived = monotonic()
        loop = asyncio.get_running_loop()
        with self._joined(names) as (turn, lines):
            for name, line in lines.items():
                await line.wait_until_first(turn)
                if (loop, name) in self._submitted:
                    await asyncio.wait(self._submitted[loop, name])
            return await lines[names[0]].poll(attempt, arrived)

    async def submit(self, name: Hashable, start: Callable[[], Awaitable[T]]) -> T:
        """Start a call in its turn. The next call of `submit` need not wait for its end, so `start` must keep their order."""
        key = asyncio.get_running_loop(), name
        if key in self._lines:
            with self._joined([name]) as (turn, lines):
                await lines[name].wait_until_first(turn)
        future = asyncio.ensure_future(start())
        submitted = self._submitted.setdefault(key, set())
        submitted.add(future)
        try:
            return await future
        finally:
            submitted.remove(future)
            if not submitted:
                del self._submitted[key]

    async def drain(self) -> None:
        """Wait until this event loop's present calls have left their lines."""
        loop = asyncio.get_running_loop()
        for (its_loop, _), line in list(self._lines.items()):
            if its_loop is loop:
                turns = set(line.turns)
                while not turns.isdisjoint(line.turns):  # noqa: ASYNC110
                    await asyncio.sleep(retry_delay(0))

    @contextmanager
    def _joined(self, names: Sequence[Hashable]) -> Iterator[tuple[asyncio.Event, dict[Hashable, _Line]]]:
        """Join all these lines at once, so that no two calls wait for each other."""
        loop = asyncio.get_running_loop()
        turn = asyncio.Event()
        lines = {name: self._lines.setdefault((loop, name), _Line()) for name in names}
        for line in lines.values():
            line.turns[turn] = None
        try:
            yield turn, lines
        finally:
            for name, line in lines.items():
                del line.turns[turn]
                if not line.turns:
                    del self._lines[loop, name]
                elif not loop.is_closed():  # the garbage collector also ends the calls of a closed loop
                    next(iter(line.turns)).set()
