"""Shares a coroutine's event loop with the jobs that other threads run inline on its behalf."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import TypeVar

from msgspec import Struct

from rota._utils.loops import EventLoop, running_loop
from rota._utils.threads import in_new_thread

T = TypeVar("T")


class _SharedLoop(Struct):
    events: EventLoop
    ended: bool = False
    """Whether the coroutine has left its `sharing_loop` block."""


shared_loop: ContextVar[_SharedLoop | None] = ContextVar("rota_shared_loop", default=None)


@contextmanager
def sharing_loop() -> Iterator[None]:
    """Share the running loop with the jobs that other threads run inline on behalf of this block."""
    loop = running_loop()
    shared = None if loop is None else _SharedLoop(EventLoop(loop))
    token = shared_loop.set(shared)
    try:
        yield
    finally:
        shared_loop.reset(token)
        if shared is not None:
            shared.ended = True


async def run_sharing_loop(call: Callable[[], T]) -> T:
    """Run `call` in another thread. The async jobs and resources that `call` runs inline use the caller's loop."""
    with sharing_loop():
        return await in_new_thread(call)
