"""Lends a coroutine's event loop to the jobs that other threads run inline on its behalf."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import TypeVar

from msgspec import Struct

from rota._utils.loops import EventLoop, running_loop
from rota._utils.threads import in_new_thread

T = TypeVar("T")


class _Loan(Struct):
    events: EventLoop
    ended: bool = False


loan_in_context: ContextVar[_Loan | None] = ContextVar("rota_loan", default=None)


@contextmanager
def lending_loop() -> Iterator[None]:
    """Offer the running loop to the jobs that other threads run inline on behalf of this block."""
    loop = running_loop()
    loan = None if loop is None else _Loan(EventLoop(loop))
    token = loan_in_context.set(loan)
    try:
        yield
    finally:
        loan_in_context.reset(token)
        if loan is not None:
            loan.ended = True


async def run_lending_loop(call: Callable[[], T]) -> T:
    """Make a call that runs jobs inline in another thread, with its coroutines on the caller's loop."""
    with lending_loop():
        return await in_new_thread(call)
