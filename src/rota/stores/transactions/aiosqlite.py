"""The adapter for aiosqlite connections."""

from __future__ import annotations

import sqlite3
from asyncio import CancelledError, ensure_future, shield
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import TypeVar

import aiosqlite

from rota._introspection.class_swap import require_observed
from rota.stores.base.dialect import Dialect, Queries, Row, Statement
from rota.stores.transactions.adapter import Activity, Watch, aexecute_queries
from rota.stores.transactions.closing import AsyncClosing, follow
from rota.stores.transactions.sqlite import LEGACY_CONTROL, begin_statement, require_autocommit_access
from rota.stores.transactions.uncommitted import Uncommitted

T = TypeVar("T")


class AiosqliteConnection:
    name = "an aiosqlite connection"
    system = "sqlite"

    def __init__(self, connection: aiosqlite.Connection) -> None:
        self.native = connection

    async def aactivity(self) -> Activity:
        return Activity.OPEN if self.native.in_transaction else Activity.NONE

    async def acheck(self, dialect: Dialect) -> None:
        try:
            await self.aactivity()  # called only to detect a closed connection, for which aiosqlite raises `ValueError`
        except ValueError as error:
            raise dialect.meaning(sqlite3.ProgrammingError(error)) from error
        await self._execute(dialect.check(None), dialect)

    async def arun(self, queries: Queries[T], dialect: Dialect) -> T:
        try:
            async with _in_transaction(self.native):
                return await self._execute(queries, dialect)
        except sqlite3.Error as error:
            raise dialect.meaning(error) from error

    async def afollow(self, *, in_test: bool) -> Uncommitted | None:
        return follow(self.native, _Closing, lambda connection: connection.in_transaction)

    async def abegin(self) -> Watch | None:
        begin, must_commit = await _begin_statement(self.native)
        if must_commit:
            return None
        if begin is not None:
            await _begin(self.native, begin)
        if (transaction := await self.afollow(in_test=False)) is not None:
            require_observed(self.native, "aiosqlite")
        return Watch(transaction)

    async def _execute(self, queries: Queries[T], dialect: Dialect) -> T:
        async def execute(statement: Statement) -> list[Row]:
            async with self.native.cursor() as cursor:
                cursor.row_factory = None  # override the caller's row factory
                await cursor.execute(*statement.named())
                return [] if cursor.description is None else list(await cursor.fetchall())

        try:
            return await aexecute_queries(queries, dialect, execute)
        except sqlite3.Error as error:
            raise dialect.meaning(error) from error


class _Closing(AsyncClosing):
    _rota_adapter = AiosqliteConnection


@asynccontextmanager
async def _in_transaction(connection: aiosqlite.Connection) -> AsyncIterator[None]:
    """Join the caller's transaction, or begin one according to the connection's settings, as the sqlite3 adapter does."""
    begin, must_commit = await _begin_statement(connection)
    if begin is None:
        yield
        return
    await _begin(connection, begin)
    try:
        yield
        if must_commit:
            await connection.execute("commit")
    except BaseException:
        if connection.in_transaction:  # the transaction contains none of the caller's work
            with suppress(sqlite3.Error):  # a cancelled commit may still have completed
                await connection.execute("rollback")
        raise


async def _begin_statement(connection: aiosqlite.Connection) -> tuple[str | None, bool]:
    # Inside a transaction `begin_statement` ignores the mode, so any value will do. Reading the real mode would take a call to
    # the connection's thread.
    mode = LEGACY_CONTROL if connection.in_transaction else await _autocommit_mode(connection)
    return begin_statement(connection, mode)


async def _begin(connection: aiosqlite.Connection, statement: str) -> None:
    """Begin a transaction. If the caller is cancelled, aiosqlite's thread still begins it, so roll it back."""
    begun = ensure_future(connection.execute(statement))
    try:
        await shield(begun)
    except CancelledError:
        with suppress(sqlite3.Error):
            await begun
            await connection.execute("rollback")
        raise


async def _autocommit_mode(connection: aiosqlite.Connection) -> int:
    """Read `autocommit`, which sqlite3 allows only in the connection's thread and aiosqlite does not expose."""
    require_autocommit_access(connection, "_execute", "_conn")
    try:
        mode: int = await connection._execute(lambda: connection._conn.autocommit)  # type: ignore[attr-defined,no-untyped-call]
    except AttributeError:  # before Python 3.12, sqlite3 has no `autocommit`
        return LEGACY_CONTROL
    return mode
