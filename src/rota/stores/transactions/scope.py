"""The connection scope that `app.within` returns."""

from __future__ import annotations

import logging
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import TYPE_CHECKING

from rota._utils.lazy_modules import LazyModule
from rota._utils.loops import running_loop
from rota.errors import ConfigError

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

    from rota._introspection.mistakes import call_forms
else:
    call_forms = LazyModule("rota._introspection.mistakes.call_forms")

log = logging.getLogger("rota")

_scopes: ContextVar[tuple[ConnectionScope, ...]] = ContextVar("rota_scopes", default=())


class ConnectionScope:
    """While open, routes an app's enqueues through one connection, in this context and in contexts copied from it.

    Asyncio tasks started inside the scope belong to the scope, and other threads do not. A closed scope applies nowhere.
    `owner` identifies the app.
    """

    __slots__ = ("_is_used", "_open", "connection", "loop", "owner")

    def __init__(self, owner: object, connection: object) -> None:
        self.owner = owner
        self.connection = connection
        self._open = self._is_used = False
        self.loop: AbstractEventLoop | None = None

    def __enter__(self) -> None:
        if self._open:
            raise ConfigError("this connection scope is already open: call app.within(connection) for each `with` block")
        if "anyio" in sys.modules and call_forms.spans_sync_dependency(sys._getframe(1)):
            raise ConfigError(
                "app.within() around the `yield` of a sync dependency does not reach the route, whose jobs would outlive a "
                "rollback: enter it in an async dependency on top of that one, and let the route depend on this:\n"
                "    async def transaction(session=Depends(get_session)):\n"
                "        with app.within(session):\n"
                "            yield session"
            )
        self._open = True
        self.loop = running_loop()
        _scopes.set((*_scopes.get(), self))

    def __exit__(self, *_: object) -> None:
        self._open = False  # also works if the exit runs in another context, as in frameworks' generator dependencies
        if not self._is_used and self not in _scopes.get():
            log.error(
                "app.within() ended in another context than it began in, so jobs that were enqueued meanwhile have not joined "
                "its transaction: in FastAPI, enter it in an async dependency or in the route"
            )
        _scopes.set(tuple(scope for scope in _scopes.get() if scope is not self))

    async def __aenter__(self) -> None:
        self.__enter__()

    async def __aexit__(self, *_: object) -> None:
        self.__exit__()

    @staticmethod
    def of(owner: object) -> ConnectionScope | None:
        """Return this owner's innermost open scope in the current context."""
        for scope in _scopes.get()[::-1]:  # runs on every enqueue, usually with no scopes
            if scope.owner is owner and scope._open:
                scope._is_used = True
                return scope
        return None

    @staticmethod
    @contextmanager
    def none() -> Iterator[None]:
        """Suspend all scopes, for code that runs in this context but is not part of the caller's transaction."""
        before = _scopes.get()
        _scopes.set(())
        try:
            yield
        finally:
            _scopes.set(before)
