"""The adapter for `sqlite3` connections."""

from __future__ import annotations

import re
import sqlite3
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any, Protocol, TypeVar
from weakref import finalize

from rota._introspection.private_parts import require
from rota.stores.base.dialect import Dialect, Queries, Row, Statement
from rota.stores.transactions.adapter import Activity, Watch, execute_queries
from rota.stores.transactions.uncommitted import Uncommitted, close_cause

T = TypeVar("T")

_match_ending = re.compile(r"\s*(?:(release|rollback\b.*\bto)|commit|end|(rollback))\b", re.IGNORECASE | re.DOTALL).match
"""Matches a statement that ends a transaction or savepoint. Group 1 is set for a savepoint, and group 2 for a full rollback."""


class SqliteConnection:
    name = "a sqlite3 connection"
    system = "sqlite"

    def __init__(self, connection: sqlite3.Connection) -> None:
        self.native = connection

    def activity(self) -> Activity:
        return Activity.OPEN if self.native.in_transaction else Activity.NONE

    def check(self, dialect: Dialect) -> None:
        self._execute(dialect.check(None), dialect)  # the check takes microseconds, and cannot be cached

    def run(self, queries: Queries[T], dialect: Dialect) -> T:
        try:
            with _in_transaction(self.native):
                return self._execute(queries, dialect)
        except sqlite3.Error as error:
            raise dialect.meaning(error) from error

    def follow(self, *, in_test: bool) -> Uncommitted | None:
        """Follow the open transaction, but only if `in_test` is true.

        sqlite3 reports a rollback only to the connection's trace callback. A connection has only one such callback, so
        following a transaction replaces any callback that the program has set.
        """
        if not (in_test and self.native.in_transaction):
            return None
        trace = _traces.get(id(self.native)) or _Trace(self.native)
        return trace.follow(self.native)

    def begin(self) -> Watch | None:
        begin, must_commit = begin_statement(self.native, autocommit_mode(self.native))
        if must_commit:
            return None
        if begin is not None:
            self.native.execute(begin)
        # The transaction of an `@app.transaction` must always be followed, so pass `in_test=True` even outside tests.
        return _Watch(self.follow(in_test=True))

    def _execute(self, queries: Queries[T], dialect: Dialect) -> T:
        def execute(statement: Statement) -> list[Row]:
            cursor = self.native.cursor()
            cursor.row_factory = None  # override the caller's row factory
            try:
                cursor.execute(*statement.named())
                return [] if cursor.description is None else cursor.fetchall()
            finally:
                cursor.close()

        try:
            return execute_queries(queries, dialect, execute)
        except sqlite3.Error as error:
            raise dialect.meaning(error) from error


class _Watch(Watch):
    """Observes a sqlite3 transaction, but cannot abort one.

    Interrupting a write would roll the transaction back, and nothing would then keep the job's later writes from committing.
    """

    def late_use(self) -> Callable[[], bool]:
        connection: Any = None if self.transaction is None else self.transaction.connection()

        def is_used() -> bool:
            trace = _traces.get(id(connection))
            with suppress(sqlite3.ProgrammingError):  # it is closed
                return trace is not None and connection.in_transaction and trace.thread == threading.get_ident()
            return False

        return is_used

    def close(self) -> None:
        if self.transaction is not None and not self.transaction.is_joined_by_test:
            self.transaction.release()


class _Trace:
    """The trace callback that follows a connection's transactions, until the connection is closed or collected."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._transaction: Uncommitted | None = None
        self.thread: int | None = None
        """The thread of the latest statement."""

        def marker() -> None:
            """A SQL function that nothing calls. SQLite frees it when the connection closes."""

        # sqlite3 has no hook for a close, but the close frees `marker`, which runs this finalizer.
        connection.create_function("rota_marker", 0, marker)
        finalize(marker, self._closed, id(connection)).atexit = False
        _traces[id(connection)] = self

    def follow(self, connection: sqlite3.Connection) -> Uncommitted:
        connection.set_trace_callback(self._executed)
        if self._transaction is None or self._transaction.ended:
            self._transaction = Uncommitted(lambda: connection, lambda each: each.in_transaction)
        # The reference is strong, because a sqlite3 connection supports no weak references. If the record is an existing one,
        # `release` may have dropped its reference, so always set the reference here.
        self._transaction.connection = lambda: connection
        return self._transaction

    def _executed(self, statement: str) -> None:
        """Note whether the statement ends the followed transaction or a savepoint. SQLite calls this for every statement."""
        self.thread = threading.get_ident()
        if self._transaction is None:
            return
        found = _match_ending(statement)
        if found is None or statement.endswith(" rota_mark"):  # Rota's own savepoint, which leaves earlier writes as they are
            return
        ends_savepoint, rolls_back = found.groups()
        if ends_savepoint:
            # Savepoints are not tracked, so this statement may commit or roll back any write so far. Forget all the writes, so
            # that none is wrongly reported as discarded later.
            self._transaction.calls.clear()
        else:
            self._transaction.end(discarded=bool(rolls_back))

    def _closed(self, key: int) -> None:
        _traces.pop(key, None)
        if self._transaction is not None:
            self._transaction.abandon(close_cause())


_traces: dict[int, _Trace] = {}
"""The trace of each followed connection, keyed by the connection's `id`."""


@contextmanager
def _in_transaction(connection: sqlite3.Connection) -> Iterator[None]:
    """Join the caller's transaction or, if there is none, begin one according to the connection's settings.

    sqlite3 itself begins a transaction only before a write, and Rota's queries may read first.
    """
    begin, must_commit = begin_statement(connection, autocommit_mode(connection))
    if begin is None:
        yield
        return
    connection.execute(begin)
    try:
        yield
        if must_commit:
            connection.execute("commit")
    except BaseException:
        if connection.in_transaction:  # the transaction contains none of the caller's work
            connection.execute("rollback")
        raise


class Connection(Protocol):
    """The attributes that sqlite3 and aiosqlite connections share."""

    @property
    def in_transaction(self) -> bool: ...

    @property
    def isolation_level(self) -> str | None: ...


HAS_AUTOCOMMIT = hasattr(sqlite3.Connection, "autocommit")
LEGACY_CONTROL = -1
"""The value of `autocommit` (Python 3.12 and later) when `isolation_level` controls transactions."""


def require_autocommit_access(connection: object, *names: str) -> None:
    """Raise `ConfigError` if an aiosqlite connection hides its `autocommit`. A wrong guess would leave jobs uncommitted."""
    if HAS_AUTOCOMMIT:
        require(connection, *names, library="aiosqlite", purpose="see whether a connection commits each statement")


def autocommit_mode(connection: sqlite3.Connection) -> int:
    return getattr(connection, "autocommit", LEGACY_CONTROL)


def begin_statement(connection: Connection, mode: int) -> tuple[str | None, bool]:
    """Return the statement that begins a transaction (`None` if one is open), and whether Rota must also commit it.

    Rota must commit if the connection is in autocommit mode. `mode` is the connection's `autocommit`: true, false or
    `LEGACY_CONTROL`.
    """
    if connection.in_transaction:
        return None, False
    must_commit = (connection.isolation_level is None) if mode == LEGACY_CONTROL else bool(mode)
    if must_commit:
        return "begin immediate", True
    return f"begin {connection.isolation_level or ''}", False
