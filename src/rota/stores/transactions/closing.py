"""Finds the jobs that closing a psycopg or aiosqlite connection discards.

Blocks, savepoints and plain SQL end transactions without calling `commit` or `rollback`. So the database decides: Rota rolls
back just before the close, and a job is discarded if the connection sees the job before that rollback but not afterwards.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any
from weakref import ref

from rota._introspection.class_swap import observe, original
from rota.stores.transactions.uncommitted import Uncommitted, close_cause, forget, open_transactions


def follow(connection: Any, overrides: type, is_open: Callable[[Any], bool]) -> Uncommitted | None:
    """Return the record of the connection's transaction, or `None` if the connection has no transaction.

    The connection gets the methods of `overrides`, a subclass of `Closing` or `AsyncClosing`. `is_open` returns whether a
    connection is in a transaction.
    """
    if not is_open(connection):
        return None
    if (transaction := open_transactions.get(connection)) is None:
        observe(connection, overrides)
        transaction = open_transactions[connection] = Uncommitted(ref(connection), is_open)
    return transaction


@contextmanager
def _at_risk(connection: object, cause: object) -> Iterator[Uncommitted | None]:
    """Stop following the connection. Yield its transaction if the close may discard jobs by accident, or else `None`."""
    if (transaction := open_transactions.pop(connection, None)) is None:
        yield None
        return
    is_open = transaction.is_open()
    try:
        is_at_risk = is_open and any(write.is_accident(cause) for write in transaction.calls)
        yield transaction if is_at_risk else None
    finally:
        transaction.end(discarded=is_open)


class Closing:
    """Overrides for a synchronous connection. A subclass supplies the adapter."""

    _rota_adapter: Any

    def commit(self) -> None:
        original(self).commit()
        forget(self)

    def rollback(self) -> None:
        forget(self, discarded=True)
        original(self).rollback()

    def close(self) -> None:
        cause = close_cause()
        try:
            # Errors are suppressed, because the transaction may have failed or the connection may be broken.
            with _at_risk(self, cause) as transaction, suppress(Exception):
                if transaction is not None:
                    adapter = self._rota_adapter(self)
                    dialect = transaction.calls[-1].dialect
                    visible_before = adapter.run(transaction.visible_queries(), dialect)
                    original(self).rollback()
                    visible_after = adapter.run(transaction.visible_queries(), dialect)
                    original(self).rollback()  # the second read has begun a transaction
                    transaction.report_among(visible_before - visible_after, cause)
        finally:
            original(self).close()


class AsyncClosing:
    """The async variant of `Closing`."""

    _rota_adapter: Any

    async def commit(self) -> None:
        await original(self).commit()
        forget(self)

    async def rollback(self) -> None:
        forget(self, discarded=True)
        await original(self).rollback()

    async def close(self) -> None:
        cause = close_cause()
        try:
            with _at_risk(self, cause) as transaction, suppress(Exception):
                if transaction is not None:
                    adapter = self._rota_adapter(self)
                    dialect = transaction.calls[-1].dialect
                    visible_before = await adapter.arun(transaction.visible_queries(), dialect)
                    await original(self).rollback()
                    visible_after = await adapter.arun(transaction.visible_queries(), dialect)
                    await original(self).rollback()  # the second read has begun a transaction
                    transaction.report_among(visible_before - visible_after, cause)
        finally:
            await original(self).close()
