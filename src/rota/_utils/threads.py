"""Awaits blocking calls without blocking the event loop."""

from __future__ import annotations

import sys
import threading
from collections.abc import Awaitable, Callable
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from typing import Any, TypeVar

from rota._utils.loops import running_loop

T = TypeVar("T")


async def in_new_thread(call: Callable[[], T], name: str = "rota-inline") -> T:
    """Run a slow call in a new thread, in a copy of the caller's context. If the caller is cancelled, the call continues.

    A pool would not do: the call may wait for coroutines that need the pool's threads.
    """
    loop = running_loop()
    if loop is None:
        return await without_asyncio(call)
    ended = loop.create_future()
    values: list[T] = []
    errors: list[BaseException] = []

    def run() -> None:
        try:
            values.append(call())
        except BaseException as error:  # noqa: BLE001  # raised again in the awaiting coroutine
            errors.append(error)
        with suppress(RuntimeError):  # the loop is closed, so nothing awaits the result
            loop.call_soon_threadsafe(lambda: None if ended.done() else ended.set_result(None))

    thread = threading.Thread(target=copy_context().run, args=(run,), name=name, daemon=False)
    try:
        thread.start()
    except RuntimeError:  # the interpreter is exiting, or the system is out of threads
        return call()
    await ended
    thread.join()  # it has nothing left to do
    if errors:
        raise errors.pop()
    return values[0]


async def without_asyncio(call: Callable[[], T]) -> T:
    """Run a blocking call for a coroutine that asyncio does not run: in a thread under Trio, and otherwise directly."""
    trio = _running_trio()
    if trio is None:
        return call()
    result: T = await trio.to_thread.run_sync(partial(copy_context().run, call))
    return result


async def sleep(seconds: float) -> None:
    """Sleep under asyncio or Trio."""
    await interruptible_sleep()[0](seconds)


def interruptible_sleep() -> tuple[Callable[[float], Awaitable[None]], Callable[[], None]]:
    """Return a function that sleeps once under asyncio or Trio, and one with which any thread can end that sleep."""
    trio = _running_trio() if running_loop() is None else None
    if trio is not None:
        event, call_soon = trio.Event(), trio.lowlevel.current_trio_token().run_sync_soon
    else:
        import asyncio

        loop = asyncio.get_running_loop()
        event, call_soon = asyncio.Event(), loop.call_soon_threadsafe

    async def sleep(seconds: float) -> None:
        if trio is not None:
            with trio.move_on_after(seconds):
                await event.wait()
            return
        timer = loop.call_later(seconds, event.set)
        try:
            await event.wait()
        finally:
            timer.cancel()

    def interrupt() -> None:
        with suppress(RuntimeError):  # the loop is closed, so nothing sleeps
            call_soon(event.set)

    return sleep, interrupt


def _running_trio() -> Any:
    trio = sys.modules.get("trio")
    if trio is not None:
        with suppress(RuntimeError):
            trio.lowlevel.current_task()
            return trio
    return None
