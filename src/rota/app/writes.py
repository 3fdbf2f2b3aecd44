"""Makes the app's writes other than those to jobs follow the caller's transaction, or refuses them in it.

Pauses and requests to workers are made at once instead, because a caller may surround its transaction's work with them.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, cast

from rota._utils.clock import Micros
from rota.app import changes
from rota.app.client_protocol import ClientProtocol
from rota.errors import ConfigError
from rota.model.lasting_keys import LastingKey
from rota.model.limits import KeySize
from rota.rules.limits.sizes import Size
from rota.stores.base import Store
from rota.stores.transactions import any_adapter
from rota.stores.transactions.adapter import Activity, TwoWayAdapter
from rota.stores.transactions.deferred import DeferredCall, after_commit_of


def store_in_transaction(client: ClientProtocol, connection: object, method: str) -> Store:
    """Return a store whose overrides and released keys commit with this connection's transaction.

    If the store is elsewhere, they are written after the commit. Raises `ConfigError` if neither is possible.
    """
    if (joined := changes.joined_store(client, connection, (), what=method)) is not None:
        return joined
    return cast(Store, _AfterCommit(client, connection, method))


def after_commit_or_refuse(client: ClientProtocol, method: str, write: Callable[[], None]) -> None:
    """Make a write that cannot join a transaction. In one, it waits for the commit if it can, and is refused otherwise."""
    connection = _open_connection(client)
    if connection is None:
        write()
    elif after_commit_of(any_adapter(connection)) is None:
        raise _refusal(method, connection)
    else:
        _defer(client, connection, method, write)


def refuse_in_transaction(client: ClientProtocol, method: str) -> None:
    """Raise `ConfigError` if the caller has a transaction, whose rollback would not undo this method."""
    if (connection := _open_connection(client)) is not None:
        raise _refusal(method, connection)


def _open_connection(client: ClientProtocol) -> object:
    """Return the connection of the caller's transaction, or `None` if there is none or it may surround a whole test."""
    connection = client.joined_connection(None)
    if connection is None or client.test_transactions is not None:
        return None
    adapter = any_adapter(connection)
    if after_commit_of(adapter) is not None and adapter.activity() is Activity.NONE:
        return None
    return connection


def _refusal(method: str, connection: object) -> ConfigError:
    adapter = any_adapter(connection)
    if isinstance(adapter, TwoWayAdapter):
        remedy = "before you open the transaction, or in another job"
    elif after_commit_of(adapter) is not None:
        remedy = "in transaction.on_commit(…)"
    else:
        remedy = "after your commit, outside app.within()"
    return ConfigError(f"{method} cannot join the open transaction, so a rollback would not undo it: make the call {remedy}")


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
