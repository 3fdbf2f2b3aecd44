"""Finds the caller's tenant, for an integration that keeps tenants apart."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from types import EllipsisType

_pinned: ContextVar[str | EllipsisType | None] = ContextVar("rota_tenant", default=...)


class Tenants:
    """An integration's functions that return the tenant of sync and of async code, or `None` outside any tenant."""

    def __init__(self, find: Callable[[], str | None], afind: Callable[[], Awaitable[str | None]]) -> None:
        self._find = find
        self._afind = afind

    def current(self) -> str | None:
        tenant = _pinned.get()
        return self._find() if tenant is ... else tenant

    async def acurrent(self) -> str | None:
        tenant = _pinned.get()
        return await self._afind() if tenant is ... else tenant


@contextmanager
def pinned_tenant(tenant: str | EllipsisType | None) -> Iterator[None]:
    """Fix the tenant for one async call, whose parts run on threads that cannot find it. `...` lifts that for a job."""
    before = _pinned.get()
    _pinned.set(tenant)
    try:
        yield
    finally:
        _pinned.set(before)
