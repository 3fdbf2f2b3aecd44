"""Observes an `@app.transaction` that yields no supported connection."""

from __future__ import annotations

from contextlib import ExitStack
from typing import Any

from rota.stores.transactions.adapter import Refuse, Watch
from rota.stores.transactions.cancel import guard_cancel
from rota.stores.transactions.disconnect import disconnect, uses_libpq
from rota.stores.transactions.uncommitted import has_failed


def watch_unsupported(value: object) -> Watch:
    """Return a watch for the value that the function yielded.

    psycopg2 and psycopg turn the commit of an aborted transaction into a rollback, without an error. So their connections get a
    watch that detects a failed transaction.
    """
    if uses_libpq(value):
        return _LibpqWatch(getattr(value, "connection", value))  # it may be a cursor
    return Watch()


class _LibpqWatch(Watch):
    def __init__(self, connection: Any) -> None:
        super().__init__()
        self._connection = connection

    def has_failed(self) -> bool:
        return bool(self._connection.closed or has_failed(self._connection))

    def driver_connection(self) -> object:
        return self._connection

    def guard_cancel(self, undo: ExitStack) -> None:
        guard_cancel(self._connection, undo)

    def abort(self, refuse: Refuse, undo: ExitStack) -> bool:
        return disconnect(self._connection, undo)

    def close(self) -> None:
        self._connection = None
