"""Lets a running job enqueue its successors on a store that is at its memory limit."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

may_use_headroom: ContextVar[bool] = ContextVar("rota_may_use_headroom", default=False)


@contextmanager
def using_headroom() -> Iterator[None]:
    """Let this thread's small inserts exceed the memory limit, up to the store's ceiling for them."""
    token = may_use_headroom.set(True)
    try:
        yield
    finally:
        may_use_headroom.reset(token)
