"""Finds the jobs that closing a psycopg or aiosqlite connection discards.

Blocks, savepoints and plain SQL end transactions without calling `commit` or `rollback`. So the database decides: a job is
discarded if the connection sees it before the rollback that closing implies, and not after it.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Any
from weakref import ref

from rota.stores.transactions.uncommitted import Uncommitted, forget, is_excused, observe, open_transactions, original


def follow(connection: Any, overrides: type, is_open: Callable[[Any], bool]) -> Uncommitted | None:
    """Return the record of the connection's transaction, or `None` if it has none."""
    if not is_open(connection):
        return None
    if (transaction := open_transactions.get(connection)) is None:
        observe(connection, overrides)
        transaction = open_transactions[connection] = Uncommitted(ref(connection), is_open)
    return transaction


def _at_risk(connection: object) -> Uncommitted | None:
    transaction = open_transactions.get(connection)
    return transaction if transaction is not None and transaction.is_open() and not is_excused() else None


class Closing:
    """Overrides for a synchronous connection. A subclass supplies the adapter."""

    _rota_adapter: Any

    def commit(self) -> None:
        original(self).commit()
        forget(self)

    def rollback(self) -> None:
        original(self).rollback()
        forget(self)

    def close(self) -> None:
        try:
            if (transaction := _at_risk(self)) is not None:
                with suppress(Exception):  # the transaction has failed, or the connection is broken
                    adapter, dialect = self._rota_adapter(self), transaction.calls[-1].dialect
                    seen = []
                    for _ in range(2):
                        seen.append(adapter.run(transaction.visible_steps(), dialect))
                        original(self).rollback()
                    transaction.report_among(seen[0] - seen[1])
        finally:
            forget(self)
            original(self).close()


class AsyncClosing:
    """The async variant of `Closing`."""

    _rota_adapter: Any

    async def commit(self) -> None:
        await original(self).commit()
        forget(self)

    async def rollback(self) -> None:
        await original(self).rollback()
        forget(self)

    async def close(self) -> None:
        try:
            if (transaction := _at_risk(self)) is not None:
                with suppress(Exception):
                    adapter, dialect = self._rota_adapter(self), transaction.calls[-1].dialect
                    seen = []
                    for _ in range(2):
                        seen.append(await adapter.arun(transaction.visible_steps(), dialect))
                        await original(self).rollback()
                    transaction.report_among(seen[0] - seen[1])
        finally:
            forget(self)
            await original(self).close()
