"""Keeps an async `around` hook of synchronous code in one asyncio task, as cancel scopes and task groups require."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import nullcontext, suppress
from contextvars import Context, copy_context
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from rota._utils.contexts import adopt
from rota._utils.modules import imported_module

if TYPE_CHECKING:  # asyncio is imported only for async hooks
    import asyncio


class LoopEnded(RuntimeError):
    """The hook was cancelled with its event loop, so it could not be left in the usual way."""


class _Request(NamedTuple):
    """One resumption of the generator."""

    resume: Callable[[], Awaitable[object]]
    variables: Context
    reply: asyncio.Future[tuple[Context, BaseException | None]]
    """The generator's context variables afterwards, and its exception unless it has yielded."""


class PinnedGenerator(AsyncGenerator[None, None]):
    """Runs an async generator in an asyncio task of its own, whichever tasks resume it.

    Each resumption copies the caller's context variables in, and the generator's back. Call `release` at the end.
    """

    def __init__(self, generator: AsyncGenerator[None, None]) -> None:
        import asyncio

        self._generator = generator
        self._requests: asyncio.Queue[_Request | None] = asyncio.Queue()
        self._task: asyncio.Task[None] | None = None

    async def asend(self, value: None, /) -> None:
        await self._resume(partial(self._generator.asend, value))

    async def athrow(self, *error: Any) -> None:
        await self._resume(partial(self._generator.athrow, *error))

    def release(self) -> None:
        """Cancel the generator if it is still at a `yield`. Any thread may call this method, which returns immediately."""
        if self._task is not None and not self._task.done():
            with suppress(RuntimeError):  # the loop is closed
                self._task.get_loop().call_soon_threadsafe(self._requests.put_nowait, None)

    async def _resume(self, resume: Callable[[], Awaitable[object]]) -> None:
        import asyncio

        loop = asyncio.get_running_loop()
        request = _Request(resume, copy_context(), loop.create_future())
        if self._task is None:
            self._task = loop.create_task(self._serve(request))
        elif self._task.get_loop() is loop:
            self._requests.put_nowait(request)
        while not request.reply.done():
            if self._task.done() or self._task.get_loop() is not loop:
                raise LoopEnded("the hook was cancelled, because its worker or event loop ended while the job ran")
            ends: list[asyncio.Future[Any]] = [request.reply, self._task]
            try:
                await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
            except asyncio.CancelledError:
                if not self._task.cancelling():
                    self._task.cancel()
        variables, error = request.reply.result()
        adopt(variables)
        if error is not None:
            raise error

    async def _serve(self, request: _Request | None) -> None:
        import asyncio

        while request is not None:
            adopt(request.variables)
            try:
                await request.resume()
            except BaseException as error:  # noqa: BLE001  # raised by `_resume`
                request.reply.set_result((copy_context(), error))
                return
            request.reply.set_result((copy_context(), None))
            request = await self._next_request()
        with suppress(StopAsyncIteration):
            await self._generator.athrow(asyncio.CancelledError())

    async def _next_request(self) -> _Request | None:
        """Wait while the synchronous code runs. Returns `None` after `release`, or if the loop is ending.

        That code cannot be cancelled, so the hook stays entered if its own timeout or task group cancels this task. An ending
        loop cancels all tasks, and so the getter too.
        """
        import asyncio

        getter = asyncio.create_task(self._requests.get())
        anyio = imported_module("anyio", "CancelScope")
        # A cancelled AnyIO scope cancels every await, so this loop would spin without the shield.
        with nullcontext() if anyio is None else anyio.CancelScope(shield=True):
            while not getter.done():
                with suppress(asyncio.CancelledError):
                    await asyncio.wait([getter])
        return None if getter.cancelled() else getter.result()
