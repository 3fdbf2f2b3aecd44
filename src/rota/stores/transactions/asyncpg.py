"""The adapter for asyncpg connections, including pooled ones."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import Any, TypeVar
from weakref import ref

import asyncpg

from rota.stores.base.dialect import Dialect, Row, Statement, Steps
from rota.stores.transactions.adapter import Activity, aexecute_steps, cache_key, if_needed
from rota.stores.transactions.uncommitted import Uncommitted, open_transactions

T = TypeVar("T")

_ERRORS = (asyncpg.PostgresError, asyncpg.InterfaceError, OSError)

_ROLLBACK_TRIES = 5
"""Maximum number of times that a rollback is sent."""


class AsyncpgConnection:
    name = "an asyncpg connection"
    system = "postgresql"

    def __init__(self, connection: Any) -> None:
        self.native = connection

    async def aactivity(self) -> Activity:
        return Activity.OPEN if self.native.is_in_transaction() else Activity.NONE

    async def acheck(self, dialect: Dialect) -> None:
        wrapped = getattr(self.native, "_con", None)  # the pool wraps the same connection in a new proxy each time
        if check := if_needed(dialect.check(cache_key(wrapped or self.native))):
            await self.arun(check, dialect)

    async def arun(self, steps: Steps[T], dialect: Dialect) -> T:
        try:
            async with _in_transaction(self.native):
                return await self._execute(steps, dialect)
        except _ERRORS as error:
            raise dialect.meaning(error) from error

    async def afollow(self, *, in_test: bool) -> Uncommitted | None:
        """Only for tests to join: asyncpg commits each statement, and its `transaction()` block commits or rolls back."""
        if not (in_test and self.native.is_in_transaction()):
            return None
        connection = getattr(self.native, "_con", None) or self.native
        return open_transactions.setdefault(connection, Uncommitted(ref(connection), lambda each: each.is_in_transaction()))

    async def _execute(self, steps: Steps[T], dialect: Dialect) -> T:
        async def execute(statement: Statement) -> list[Row]:
            text, values = statement.numbered()
            return [tuple(row) for row in await self.native.fetch(text, *values)]

        try:
            return await aexecute_steps(steps, dialect, execute)
        except _ERRORS as error:
            raise dialect.meaning(error) from error


@asynccontextmanager
async def _in_transaction(connection: Any) -> AsyncIterator[None]:
    """Join the caller's transaction, or run in a new one.

    This avoids asyncpg's `transaction()`, which can leave a transaction open if it is cancelled while beginning.
    """
    if connection.is_in_transaction():
        yield
        return
    try:
        await connection.execute("begin")
        yield
        await connection.execute("commit")
    except BaseException:
        await _roll_back(connection)  # no effect after a commit
        raise


async def _roll_back(connection: Any) -> None:
    """Roll back, with retries: a cancel request reaches the server asynchronously and may cancel the rollback itself."""
    for _ in range(_ROLLBACK_TRIES):
        with suppress(*_ERRORS):
            await connection.execute("rollback")
        if connection.is_closed() or not connection.is_in_transaction():
            break
