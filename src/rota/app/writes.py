"""Makes overrides of limits and releases of keys follow the caller's transaction.

Pauses and requests to workers are made at once instead, because a caller may surround its transaction's work with them.
So are `purge` and `declare`, which do not depend on the caller's data.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, cast

from rota._utils.clock import Micros
from rota.app import changes
from rota.app.client_protocol import ClientProtocol
from rota.model.lasting_keys import LastingKey
from rota.model.limits import KeySize
from rota.rules.limits.sizes import Size
from rota.stores.base import Store
from rota.stores.transactions import any_adapter
from rota.stores.transactions.deferred import DeferredCall


def store_in_transaction(client: ClientProtocol, connection: object, method: str) -> Store:
    """Return a store whose overrides and released keys commit with this connection's transaction.

    If the store is elsewhere, they are written after the commit. Raises `ConfigError` if neither is possible.
    """
    if (joined := changes.joined_store(client, connection, (), what=method)) is not None:
        return joined
    return cast(Store, _AfterCommit(client, connection, method))


def _defer(client: ClientProtocol, connection: object, method: str, write: Callable[[], object]) -> None:
    lazy_store = client.app._core.lazy_store
    adapter = any_adapter(connection)
    adapter.after_commit(DeferredCall(lazy_store.open_for_transaction(), adapter, f"call of {method} had no effect", write))
    lazy_store.open_for_transaction()  # under Django's `TestCase`, this makes the write


class _AfterCommit:
    """A view of a store in another database than the transaction's. The writes that it defines wait for the commit."""

    def __init__(self, client: ClientProtocol, connection: object, method: str) -> None:
        self._store = client.app._core.lazy_store.open_for_transaction()
        self._defer = partial(_defer, client, connection, method)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._store, name)

    def set_limit(self, name: str, size: Size | None, now: Micros | None = None) -> None:
        self._defer(partial(self._store.set_limit, name, size, now))

    def set_key_sizes(self, sizes: Sequence[KeySize], now: Micros | None = None) -> None:
        self._defer(partial(self._store.set_key_sizes, sizes, now))

    def delete_key(self, key: LastingKey) -> None:
        self._defer(partial(self._store.delete_key, key))
