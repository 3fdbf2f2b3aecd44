"""The adapters for psycopg connections."""

from __future__ import annotations

from collections.abc import Callable, Generator
from contextlib import ExitStack, nullcontext
from typing import Any, TypeVar
from weakref import WeakKeyDictionary, ref

import psycopg
from psycopg.pq import PipelineStatus, TransactionStatus
from psycopg.rows import tuple_row

from rota._introspection.class_swap import original, require_observed
from rota._introspection.private_parts import require
from rota._utils.threads import current_thread_or_task
from rota.stores.base.dialect import Dialect, Queries, Row, Statement
from rota.stores.transactions.adapter import Activity, Refuse, Watch, aexecute_queries, execute_queries, if_needed, in_utf8
from rota.stores.transactions.cancel import guard_cancel
from rota.stores.transactions.closing import AsyncClosing, Closing, follow
from rota.stores.transactions.disconnect import disconnect
from rota.stores.transactions.uncommitted import Uncommitted, close_cause, forget, has_failed, open_transactions

T = TypeVar("T")

_begun_by: WeakKeyDictionary[object, int] = WeakKeyDictionary()
"""The `id` of the asyncio task or thread that began the latest transaction of each observed connection."""


class PsycopgConnection:
    name = "a psycopg connection"
    system = "postgresql"

    def __init__(self, connection: psycopg.Connection[Any]) -> None:
        self.native = connection

    def activity(self) -> Activity:
        return _activity(self.native)

    def check(self, dialect: Dialect) -> None:
        if _in_pipeline(self.native):
            # An empty block syncs the pipeline, so that errors of the caller's earlier statements are raised untranslated.
            with self.native.pipeline():
                pass
        if check := if_needed(dialect.check(self.native)):
            self.run(check, dialect)

    def run(self, queries: Queries[T], dialect: Dialect) -> T:
        try:
            with self.native.transaction() if _is_autocommit(self.native) else nullcontext():
                return self._execute(queries, dialect)
        except psycopg.Error as error:
            raise dialect.meaning(error) from error

    def follow(self, *, in_test: bool) -> Uncommitted | None:
        return follow(self.native, _Closing, _is_between_statements)

    def begin(self) -> Watch | None:
        if _is_autocommit(self.native):
            return None
        if self.activity() is Activity.NONE:
            # psycopg sends BEGIN before any statement, even an empty one.
            self.native.execute("")
        return _Watch(self.follow(in_test=False), self.native)

    def _execute(self, queries: Queries[T], dialect: Dialect) -> T:
        try:
            with psycopg.RawCursor(self.native, row_factory=tuple_row) as cursor:  # override the caller's row factory

                def execute(statement: Statement) -> list[Row]:
                    text, values = statement.numbered()
                    # In pipeline mode results arrive only at a sync point, and the next query depends on this one.
                    with self.native.pipeline() if _in_pipeline(self.native) else nullcontext():
                        cursor.execute(text.encode(self.native.info.encoding), values)
                    return [] if cursor.description is None else list(cursor.fetchall())

                return execute_queries(in_utf8(queries, dialect, self.native), dialect, execute)
        except psycopg.Error as error:
            raise dialect.meaning(error) from error


class AsyncPsycopgConnection:
    name = "an async psycopg connection"
    system = "postgresql"

    def __init__(self, connection: psycopg.AsyncConnection[Any]) -> None:
        self.native = connection

    async def aactivity(self) -> Activity:
        return _activity(self.native)

    async def acheck(self, dialect: Dialect) -> None:
        if _in_pipeline(self.native):
            async with self.native.pipeline():
                pass
        if check := if_needed(dialect.check(self.native)):
            await self.arun(check, dialect)

    async def arun(self, queries: Queries[T], dialect: Dialect) -> T:
        try:
            async with self.native.transaction() if _is_autocommit(self.native) else nullcontext():
                return await self._execute(queries, dialect)
        except psycopg.Error as error:
            raise dialect.meaning(error) from error

    async def afollow(self, *, in_test: bool) -> Uncommitted | None:
        return follow(self.native, _AsyncClosing, _is_between_statements)

    async def abegin(self) -> Watch | None:
        if _is_autocommit(self.native):
            return None
        if _activity(self.native) is Activity.NONE:
            await self.native.execute("")
        return _Watch(await self.afollow(in_test=False), self.native)

    async def _execute(self, queries: Queries[T], dialect: Dialect) -> T:
        try:
            async with psycopg.AsyncRawCursor(self.native, row_factory=tuple_row) as cursor:

                async def execute(statement: Statement) -> list[Row]:
                    text, values = statement.numbered()
                    async with self.native.pipeline() if _in_pipeline(self.native) else nullcontext():
                        await cursor.execute(text.encode(self.native.info.encoding), values)
                    return [] if cursor.description is None else list(await cursor.fetchall())

                return await aexecute_queries(in_utf8(queries, dialect, self.native), dialect, execute)
        except psycopg.Error as error:
            raise dialect.meaning(error) from error


class _Watch(Watch):
    def __init__(self, transaction: Uncommitted | None, connection: psycopg.BaseConnection[Any]) -> None:
        super().__init__(transaction)
        require(psycopg.BaseConnection, "_exec_command", library="psycopg", purpose="see whether an @app.transaction commits")
        if transaction is not None:
            require_observed(connection, "psycopg")
        self._connection = connection

    def has_ended(self) -> bool:
        """Return whether the transaction has ended. On a broken or busy connection, the transaction counts as still open."""
        return self.transaction is not None and (
            self.transaction.ended or self._connection.info.transaction_status is TransactionStatus.IDLE
        )

    def late_use(self) -> Callable[[], bool]:
        reference: Callable[[], Any] = ref(self._connection)
        _begun_by.pop(self._connection, None)

        def is_used() -> bool:
            """Count only a transaction that this thread or task began: a pool may have given the connection to other work."""
            if (connection := reference()) is None:
                return False
            return _activity(connection) is Activity.OPEN and _begun_by.get(connection) == id(current_thread_or_task())

        return is_used

    def driver_connection(self) -> object:
        return self._connection

    def guard_cancel(self, undo: ExitStack) -> None:
        guard_cancel(self._connection, undo)

    def abort(self, refuse: Refuse, undo: ExitStack) -> bool:
        return disconnect(self._connection, undo)

    def close(self) -> None:
        del self._connection
        self.transaction = None


class _Commands:
    def _exec_command(self, command: Any, *args: Any, **kwargs: Any) -> Any:
        """Override psycopg's private method, because no public method shows the commit of a `transaction()` block."""
        if isinstance(command, bytes) and (transaction := open_transactions.get(self)) is not None:
            if command == b"COMMIT" and has_failed(self):
                if (error := transaction.failed_commit(close_cause())) is not None:
                    forget(self, discarded=True)
                    return _raising_after(original(self)._exec_command(command, *args, **kwargs), error)
            elif command == b"ROLLBACK":
                forget(self, discarded=True)
            elif command.startswith(b"BEGIN"):
                # The record is of the previous transaction, which a `transaction()` block or plain SQL has ended.
                forget(self)
        if isinstance(command, bytes) and command.startswith(b"BEGIN"):
            _begun_by[self] = id(current_thread_or_task())
        return original(self)._exec_command(command, *args, **kwargs)


def _raising_after(command: Generator[Any, Any, Any], error: Exception) -> Generator[Any, Any, None]:
    """Let the commit end the transaction first, so that the connection stays usable."""
    yield from command
    raise error


class _Closing(Closing, _Commands):
    _rota_adapter = PsycopgConnection


class _AsyncClosing(AsyncClosing, _Commands):
    _rota_adapter = AsyncPsycopgConnection


def _is_between_statements(connection: psycopg.Connection[Any] | psycopg.AsyncConnection[Any]) -> bool:
    """Return whether a transaction is open and no statement is running.

    `Closing.close` runs queries only if this function returns true. Another thread may close the connection in order to
    interrupt a statement, and those queries would make that close wait for the statement.
    """
    return connection.info.transaction_status in (TransactionStatus.INTRANS, TransactionStatus.INERROR)


def _activity(connection: psycopg.Connection[Any] | psycopg.AsyncConnection[Any]) -> Activity:
    no_transaction = (TransactionStatus.IDLE, TransactionStatus.UNKNOWN)
    return Activity.NONE if connection.info.transaction_status in no_transaction else Activity.OPEN


def _is_autocommit(connection: psycopg.Connection[Any] | psycopg.AsyncConnection[Any]) -> bool:
    """Return whether the next statement would commit by itself: autocommit is on, and no transaction is open."""
    return connection.autocommit and connection.info.transaction_status is TransactionStatus.IDLE


def _in_pipeline(connection: psycopg.Connection[Any] | psycopg.AsyncConnection[Any]) -> bool:
    return connection.info.pipeline_status is not PipelineStatus.OFF
