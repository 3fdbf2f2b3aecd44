"""Calls a synchronous wrapper around a coroutine function."""

from __future__ import annotations

import asyncio
import inspect
import threading
from collections.abc import Callable, Coroutine
from concurrent.futures import Future
from contextvars import copy_context
from functools import partial
from typing import Any

from rota._utils.event_loops import new_event_loop

_NO_LOOP = ("no running event loop", "There is no current event loop")
_Ended = tuple[Any, BaseException | None]
"""A return value or an exception. It is passed as a value because a future cannot hold StopIteration."""


class SyncWrapper:
    """A wrapper that either returns the coroutine or runs it, as with `asyncio.run`. Only a call shows which.

    The wrapper is called in a thread, where it may block, until it has returned an awaitable. From then on it is called on the
    event loop. The awaitable always runs on the loop.
    """

    def __init__(self, function: Callable[..., Any], *, on_loop: bool, needs_own_loop: bool) -> None:
        self._function = function
        self._on_loop = on_loop
        self._needs_own_loop = needs_own_loop

    async def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        call = partial(self._function, *args, **kwargs)
        if self._on_loop:
            value = call()
        else:
            value, error = await self._in_thread(call)
            if type(error) is RuntimeError and str(error).startswith(_NO_LOOP):
                value = call()
            elif error is not None:
                raise error
        if not inspect.isawaitable(value):
            return value
        self._on_loop = True
        return await value

    async def _in_thread(self, call: Callable[[], Any]) -> _Ended:
        """Make the call in a new thread: the loop's executor would cap the concurrency and delay the worker's exit."""
        context = copy_context()
        result: Future[_Ended] = Future()
        threading.Thread(target=context.run, args=(self._run, call, result), name="rota-wrapper", daemon=True).start()
        ended = asyncio.wrap_future(result)
        try:
            value, error = await asyncio.shield(ended)
        except asyncio.CancelledError:
            value, error = await asyncio.shield(ended)  # a thread cannot be stopped, so the job runs until it returns
            if inspect.isawaitable(value):
                if isinstance(value, Coroutine):
                    value.close()
                raise
        for variable, setting in context.items():  # the coroutine must see what the wrapper set
            variable.set(setting)
        return value, error

    def _run(self, call: Callable[[], Any], result: Future[_Ended]) -> None:
        loop = None
        try:
            if self._needs_own_loop:  # `get_event_loop` creates one only in the main thread
                loop = new_event_loop()
                asyncio.set_event_loop(loop)
            ended: _Ended = call(), None
        except BaseException as error:  # noqa: BLE001  # raised again on the event loop
            ended = None, error
        try:
            if loop is not None:
                loop.close()
        finally:
            result.set_result(ended)
