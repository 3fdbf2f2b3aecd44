"""Tells whether a task has caught the error of a step, from the place where its next step begins.

A step of another coroutine or thread proves nothing: the error may still be on its way out of the task function.
"""

from __future__ import annotations

import inspect
import sys
import threading
from collections.abc import Callable, Iterator
from traceback import walk_stack, walk_tb
from typing import Any
from weakref import WeakSet

from rota._utils.loops import running_loop

_POOLS = ("concurrent.futures.thread", "multiprocessing.pool")


class Origin:
    """An exception, and the coroutine or thread in which a step raised it."""

    def __init__(self, error: BaseException) -> None:
        self.error = error
        self._flow = _current_flow()
        loop = running_loop()
        self._concurrent: WeakSet[Any] = WeakSet(() if loop is None else sys.modules["asyncio"].all_tasks(loop))
        self._went_on: WeakSet[Any] = WeakSet()

    def was_caught(self, task_function: Callable[..., Any], *, waits: bool = False) -> bool:
        """Return whether the calling code, which begins a step, runs after the exception was caught.

        Code that has run a step since and now `waits` counts too, because the run may end without another sign.
        """
        if any(self.error is each for each in being_handled()):
            return True
        if getattr(self._flow, "_log_traceback", False):  # its asyncio task has ended, and nobody has looked at it
            return False
        flow = _current_flow()
        if is_running(task_function) or (waits and flow in self._went_on):
            return True
        if not waits:
            self._went_on.add(flow)
        if flow is self._flow:  # a pool's thread goes on to the next call, whatever the last one raised
            return not any(frame.f_globals.get("__name__") in _POOLS for frame, _ in walk_tb(self.error.__traceback__))
        return not isinstance(flow, threading.Thread) and flow not in self._concurrent


def being_handled() -> Iterator[BaseException]:
    """Yield the exception of the surrounding `except` or `finally` block, and those that led to it."""
    seen: set[int] = set()
    left = [sys.exception()]
    while left:
        if (error := left.pop()) is not None and id(error) not in seen:
            seen.add(id(error))
            yield error
            left += [error.__cause__, error.__context__, *(error.exceptions if isinstance(error, BaseExceptionGroup) else ())]


def is_cancellation(error: BaseException) -> bool:
    return (asyncio := sys.modules.get("asyncio")) is not None and isinstance(error, asyncio.CancelledError)


def _current_flow() -> object:
    task = None if running_loop() is None else sys.modules["asyncio"].current_task()
    return task or threading.current_thread()


def is_running(function: Callable[..., Any]) -> bool:
    """Return whether the function is among the callers."""
    code = getattr(inspect.unwrap(function), "__code__", None)
    return any(frame.f_code is code for frame, _ in walk_stack(sys._getframe()))
