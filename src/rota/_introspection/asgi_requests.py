"""Finds the ASGI request that is calling Rota, in an application that Rota does not wrap."""

from __future__ import annotations

import sys
import time
from collections.abc import Iterator
from types import FrameType
from typing import Any

_MAX_WAIT = 1.0
"""Seconds to wait for a task to suspend. A task that has abandoned its thread may go on running."""


def asgi_request() -> object | None:
    """Return the `scope` of the request that is the caller, or that waits for this thread of AnyIO."""
    for frame in _callers():
        names = frame.f_code.co_varnames
        if "scope" in names and "receive" in names and "send" in names:
            scope = frame.f_locals.get("scope")
            if type(scope) is dict:
                return scope if scope.get("type") in ("http", "websocket") else None
    return None


def _callers() -> Iterator[FrameType]:
    """Yield this thread's frames, innermost first, and then those of the task for which AnyIO runs the thread."""
    frame = sys._getframe().f_back
    while frame is not None:
        yield frame
        if frame.f_globals.get("__name__") == "anyio._backends._asyncio" and frame.f_code.co_name in ("run", "_run_job"):
            task = getattr(frame.f_locals.get("cancel_scope"), "_host_task", None)
            if task is not None:
                yield from reversed(_awaiting(task.get_coro()))
        frame = frame.f_back


def _awaiting(coroutine: Any) -> list[FrameType]:
    """Return the frames of a coroutine in another thread, and of those that it awaits.

    They are read from here, because the event loop may be blocked on a lock that this thread holds.
    """
    deadline = time.monotonic() + _MAX_WAIT
    # The thread may start before its task has suspended, and a running coroutine does not show what it awaits.
    while getattr(coroutine, "cr_running", False) and time.monotonic() < deadline:
        time.sleep(0.001)
    frames = []
    while (frame := getattr(coroutine, "cr_frame", None)) is not None:
        frames.append(frame)
        coroutine = coroutine.cr_await
    return frames
