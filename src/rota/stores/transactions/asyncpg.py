"""The adapter for asyncpg connections, including pooled ones."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager, suppress
from typing import Any, TypeVar
from weakref import ref

import asyncpg

from rota._introspection.class_swap import observe, original, require_observed
from rota._introspection.private_parts import missing
from rota.stores.base.dialect import Dialect, Queries, Row, Statement
from rota.stores.transactions.adapter import Activity, Refuse, Watch, aexecute_queries, cache_key, if_needed
from rota.stores.transactions.disconnect import terminate_soon
from rota.stores.transactions.uncommitted import Uncommitted, close_cause, forget, open_transactions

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
        connection = _unpooled(self.native) or self.native
        if check := if_needed(dialect.check(cache_key(connection))):
            await self.arun(check, dialect)

    async def arun(self, queries: Queries[T], dialect: Dialect) -> T:
        try:
            async with _in_transaction(self.native):
                return await self._execute(queries, dialect)
        except _ERRORS as error:
            raise dialect.meaning(error) from error

    async def afollow(self, *, in_test: bool) -> Uncommitted | None:
        """Return the record of the open transaction, if there is one.

        `close` need not be observed. A `transaction()` block always commits or rolls back, and outside a transaction asyncpg
        commits each statement.
        """
        if not self.native.is_in_transaction() or (connection := _unpooled(self.native)) is None:
            return None
        observe(connection, _Ending)
        return open_transactions.setdefault(connection, Uncommitted(ref(connection), lambda each: each.is_in_transaction()))

    async def abegin(self) -> Watch | None:
        if not self.native.is_in_transaction():
            return None
        if (transaction := await self.afollow(in_test=False)) is None:
            raise missing("PoolConnectionProxy._con", library="asyncpg", purpose="see whether an @app.transaction commits")
        require_observed(transaction.connection(), "asyncpg")
        return _Watch(transaction)

    async def _execute(self, queries: Queries[T], dialect: Dialect) -> T:
        async def execute(statement: Statement) -> list[Row]:
            text, values = statement.numbered()
            return [tuple(row) for row in await self.native.fetch(text, *values)]

        try:
            return await aexecute_queries(queries, dialect, execute)
        except _ERRORS as error:
            raise dialect.meaning(error) from error


class _Watch(Watch):
    transaction: Uncommitted

    def __init__(self, transaction: Uncommitted) -> None:
        super().__init__(transaction)
        self._loop = asyncio.get_running_loop()

    def driver_connection(self) -> object:
        return self.transaction.connection()

    def abort(self, refuse: Refuse, undo: ExitStack) -> bool:
        terminate_soon(self.transaction.connection(), self._loop, self.transaction.is_open)
        return True


class _Ending:
    """Overrides `execute` to see a transaction end. asyncpg's `transaction()` blocks also end through `execute`."""

    async def execute(self, query: str, *args: Any, **options: Any) -> Any:
        if (transaction := open_transactions.get(self)) is None:
            return await original(self).execute(query, *args, **options)
        status = None
        try:
            status = await original(self).execute(query, *args, **options)
            return status
        finally:
            if not transaction.is_open():
                # Postgres replies ROLLBACK to the commit of a failed transaction.
                has_failed = status == "ROLLBACK" and query.lstrip()[:6].lower() == "commit"
                error = transaction.failed_commit(close_cause()) if has_failed else None
                transaction.end(discarded=status == "ROLLBACK")
                transaction.is_committed = status == "COMMIT"
                forget(self)
                if error is not None:
                    raise error


def _unpooled(connection: Any) -> Any:
    """Return the connection behind a pool's proxy, or `None` if the proxy does not reveal it.

    A pool creates a new proxy each time it lends a connection. A connection without a proxy is returned as it is.
    """
    if pooled := getattr(connection, "_con", None):
        return pooled
    is_plain = issubclass(connection.__class__, asyncpg.Connection)  # `isinstance` is true for a pool's proxy too
    return connection if is_plain else None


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
