"""Runs an async task for blocking code, on the loop of the current environment."""

from __future__ import annotations

import sys
from collections.abc import Callable
from contextvars import Context, copy_context
from functools import partial
from typing import TypeVar

from rota._introspection.private_parts import require
from rota._utils.clock import SECOND
from rota._utils.contexts import inherited
from rota._utils.loops import running_loop
from rota.execution.attempt import TIMED_OUT, Attempt
from rota.execution.outcomes import conclude, not_started
from rota.execution.perform import aperform
from rota.model import Outcome
from rota.tasks.resources.environment import current, waiting_loops

T = TypeVar("T")


def perform_on_loop(attempt: Attempt, *, timed: bool = True, serve_thread: bool = False) -> Outcome:
    """Run an async task to completion, inside `Runtime.inline`. If `timed`, it is cancelled at its timeout.

    With `serve_thread`, and always under `sync_to_async`, the task's own `sync_to_async` calls run in this thread.
    """
    if not serve_thread and not called_by_asgiref():
        return _perform(attempt, timed)
    return serving_thread(partial(_perform, attempt, timed))


def serving_thread(run: Callable[[Callable[[], None]], T]) -> T:
    """Serve a coroutine's `sync_to_async` calls in this thread. `run` gets a function that the coroutine must call first."""
    from asgiref.sync import AsyncToSync, SyncToAsync, async_to_sync, sync_to_async

    purpose = "serve the ORM calls of a coroutine"
    require(AsyncToSync, "executors", library="asgiref", purpose=purpose)
    require(SyncToAsync, "threadlocal", library="asgiref", purpose=purpose)

    def bridged() -> T:
        require(AsyncToSync.executors, "current", library="asgiref", purpose=purpose)
        # asgiref hides its state from a loop thread that it did not start, so the job is told which thread serves it.
        return run(partial(setattr, AsyncToSync.executors, "current", AsyncToSync.executors.current))

    # asgiref remembers the last loop that called into a thread, and a later `async_to_sync` would wait for our paused one.
    remembered = vars(SyncToAsync.threadlocal)
    before = dict(remembered)
    try:
        return async_to_sync(sync_to_async(bridged, thread_sensitive=False))()
    finally:
        remembered.clear()
        remembered.update(before)


def _perform(attempt: Attempt, timed: bool, prepare: Callable[[], None] | None = None) -> Outcome:
    import asyncio

    async def main() -> Outcome:
        task = asyncio.current_task()
        loop = asyncio.get_running_loop()
        assert task is not None
        if prepare is not None:
            prepare()
        attempt.on_interrupt(partial(loop.call_soon_threadsafe, task.cancel))
        limit = attempt.timeout if timed else None
        timer = None if limit is None else loop.call_later(limit / SECOND, attempt.interrupt, TIMED_OUT)
        try:
            return await aperform(attempt)
        finally:
            attempt.on_interrupt(None)
            if timer is not None:
                timer.cancel()

    environment = current.get()
    assert environment is not None
    try:
        return environment.events.run(main(), _job_context(attempt))
    except asyncio.CancelledError:  # the loop ended before the task started
        return conclude(attempt, not_started(attempt))


def _job_context(attempt: Attempt) -> Context:
    """Return a copy of the caller's context. If the caller is a coroutine, leave out what refers to its blocked loop."""
    if running_loop() is None:
        return copy_context()
    context = inherited(attempt.task.client.app._core.propagator or ())
    context.run(current.set, current.get())
    context.run(waiting_loops.set, waiting_loops.get())
    return context


def called_by_asgiref() -> bool:
    """Return whether `sync_to_async` is running this thread."""
    asgiref = sys.modules.get("asgiref.sync")
    if asgiref is None or running_loop() is not None:
        return False
    frame = sys._getframe().f_back
    while frame is not None and frame.f_globals is not vars(asgiref):
        frame = frame.f_back
    return frame is not None
