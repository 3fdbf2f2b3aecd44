"""The default options of tasks that this process knows only by name."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from rota._utils.clock import monotonic
from rota._utils.lazy_modules import LazyModule
from rota.errors import ConfigError, NotSupported
from rota.model import TaskRow
from rota.rules.options import Options, stored_options
from rota.stores.transactions import arun_queries, async_adapter, run_queries, sync_adapter
from rota.stores.transactions.locks import aconnection_lock, connection_lock
from rota.tasks.app_protocol import App

if TYPE_CHECKING:
    from rota.stores.transactions import enqueue
else:
    enqueue = LazyModule("rota.stores.transactions.enqueue")

_TTL = 60.0
"""Seconds for which task defaults read from the store are cached."""


class TaskDefaults:
    """Finds a task's defaults: in its declaration here, else in the store, else Rota's own.

    A caller's Postgres connection is used for the read, because a pooler may have no other.
    """

    def __init__(self, app: App, in_thread: Callable[[Callable[[], Any]], Awaitable[Any]]) -> None:
        self._app = app
        self._in_thread = in_thread
        self._cache: dict[str, tuple[float, Options]] = {}

    def get(self, name: str, connection: object) -> Options:
        if (options := self.known(name)) is not None:
            return options
        if connection is None:
            return self._remember(name, self._app.store.declared(name))
        store = self._app._core.lazy_store.open_for_transaction()
        with suppress(ConfigError, NotSupported):  # the enqueue reports an unsuitable connection
            if (adapter := sync_adapter(connection, "enqueue")).system == "postgresql":
                with connection_lock(adapter.native):
                    if (rows := run_queries(store, adapter, enqueue.declared_queries(store, name))) is not None:
                        return self._remember(name, next(iter(rows), None))
        return self._remember(name, store.declared(name))

    async def aget(self, name: str, connection: object) -> Options:
        if (options := self.known(name)) is not None:
            return options
        if connection is None:
            return self._remember(name, await self._in_thread(lambda: self._app.store.declared(name)))
        store = await self._in_thread(self._app._core.lazy_store.open_for_transaction)
        with suppress(ConfigError, NotSupported):
            if (adapter := async_adapter(connection, "enqueue")).system == "postgresql":
                async with aconnection_lock(adapter.native):
                    if (rows := await arun_queries(store, adapter, enqueue.declared_queries(store, name))) is not None:
                        return self._remember(name, next(iter(rows), None))
        return self._remember(name, await self._in_thread(lambda: store.declared(name)))

    def is_known(self, name: str) -> bool:
        """Return whether the last `get` found the task in the store."""
        return name in self._cache

    def clear(self) -> None:
        self._cache.clear()

    def known(self, name: str) -> Options | None:
        """Return the defaults if that needs no read of the store."""
        if name in self._app.tasks:
            return self._app.tasks[name].options
        if self._app.eager:
            return Options()
        read_at, options = self._cache.get(name, (0.0, None))
        return options if monotonic() - read_at < _TTL else None

    def _remember(self, name: str, row: TaskRow | None) -> Options:
        if row is None:
            return Options()
        options = stored_options(row)
        self._cache[name] = (monotonic(), options)
        return options
