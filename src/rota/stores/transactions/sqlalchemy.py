"""The adapters for SQLAlchemy sessions and connections, sync and async, over any driver."""

from __future__ import annotations

import threading
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from contextlib import ExitStack, contextmanager
from contextvars import ContextVar
from functools import lru_cache
from typing import TYPE_CHECKING, Any, TypeVar
from weakref import WeakKeyDictionary, finalize, ref

from sqlalchemy import NullPool, event, inspect, text
from sqlalchemy.engine import NestedTransaction, TwoPhaseTransaction
from sqlalchemy.exc import DBAPIError, UnboundExecutionError

from rota._introspection.class_swap import observe, original, require_observed
from rota._introspection.private_parts import require
from rota._utils.loops import running_loop
from rota.errors import ConfigError
from rota.stores.base.dialect import Dialect, Queries, Row, Statement, postgres_error_details, postgres_state
from rota.stores.transactions.adapter import Activity, Refuse, RowChanges, Watch, cache_key, execute_queries, if_needed, in_utf8
from rota.stores.transactions.cancel import guard_cancel
from rota.stores.transactions.disconnect import disconnect, is_from, return_to_pool, uses_libpq
from rota.stores.transactions.inspection import Aborted
from rota.stores.transactions.sqlite import autocommit_mode, begin_statement, require_autocommit_access
from rota.stores.transactions.uncommitted import (
    DELIBERATE,
    Uncommitted,
    close_cause,
    forget,
    has_failed,
    open_transactions,
    report,
)

if TYPE_CHECKING:  # a program that uses one of these may lack the dependencies of the others
    from asyncio import AbstractEventLoop

    from sqlalchemy.engine import Connection
    from sqlalchemy.ext.asyncio import AsyncConnection, AsyncSession, async_scoped_session
    from sqlalchemy.orm import Session, SessionTransaction, scoped_session

T = TypeVar("T")

_NO_ACTIVE_TRANSACTION = "25P01"
"""The SQLSTATE that Postgres returns for a savepoint outside a transaction."""
_IN_FAILED_TRANSACTION = "25P02"
_NO_STREAMING = {"stream_results": False, "yield_per": None}
"""Overrides the caller's streaming options, since a server-side cursor can only read."""
_async_cause: ContextVar[object] = ContextVar("rota_async_cause")
"""The `close_cause` of the caller that closes or commits an async session or connection.

The call runs in a separate greenlet, which cannot see the caller's exception.
"""
_text = lru_cache(text)
"""Reuses the object for each statement, because SQLAlchemy parses every new object and computes its cache key."""
# A connection's lock is held while `_abort` runs, so that the connection's `close` waits for the abort.
_abort_locks: WeakKeyDictionary[object, threading.Lock] = WeakKeyDictionary()


class SqlalchemyConnection:
    name = "a SQLAlchemy connection"

    def __init__(self, connection: Connection) -> None:
        self.native = connection

    @property
    def system(self) -> str:
        return self.native.dialect.name

    def activity(self) -> Activity:
        if not self.native.in_transaction():
            return Activity.NONE
        raw: Any = self.native.connection.driver_connection
        if self.system == "sqlite":
            idle = not raw.in_transaction
        else:
            # Rota must commit only if the connection is in autocommit mode and outside a transaction, which makes it idle.
            _, must_commit = _begin_statement(self.native)
            idle = must_commit
        return Activity.NONE if idle else Activity.OPEN

    def check(self, dialect: Dialect) -> None:
        if check := if_needed(dialect.check(cache_key(self.native.connection.driver_connection))):
            # On Postgres the check turns JIT compilation off for its transaction, so it needs a transaction.
            # On SQLite the check begins no transaction, because that would take the write lock.
            run = self.run if self.system == "postgresql" else self._execute
            run(check, dialect)

    def run(self, queries: Queries[T], dialect: Dialect) -> T:
        try:
            with _in_transaction(self.native):
                return self._execute(queries, dialect)
        except DBAPIError as error:
            raise dialect.meaning(error) from error

    def follow(self, *, in_test: bool) -> Uncommitted | None:
        connection = self.native
        if self.activity() is Activity.NONE:
            return None
        if (transaction := open_transactions.get(connection)) is None:
            transaction = open_transactions[connection] = Uncommitted(ref(connection), _driver_in_transaction)
            root = connection.get_transaction()
            # Report the jobs if the transaction is garbage-collected without having ended.
            finalize(root, transaction.abandon)
            observe(root, _Ending)
        transaction.savepoint = _observed_savepoint(connection)
        return transaction

    def begin(self) -> _Watch | None:
        connection = self.native
        begin, must_commit = _begin_statement(connection)
        if must_commit:
            return None
        if begin is not None:
            connection.exec_driver_sql(begin)
        elif not connection.in_transaction():
            connection.begin()
        if (transaction := self.follow(in_test=False)) is not None:
            require_observed(connection.get_transaction(), "SQLAlchemy")
        return _Watch(transaction, connection)

    def _execute(self, queries: Queries[T], dialect: Dialect) -> T:
        def execute(statement: Statement) -> list[Row]:
            sql, values = statement.escaped()
            result = self.native.execute(_text(sql), values, execution_options=_NO_STREAMING)
            return [tuple(row) for row in result] if result.returns_rows else []

        try:
            return execute_queries(in_utf8(queries, dialect, self.native.connection.driver_connection), dialect, execute)
        except DBAPIError as error:
            raise dialect.meaning(error) from error


class SqlalchemySession:
    name = "a SQLAlchemy session"

    def __init__(self, session: Session) -> None:
        self.native = session

    @property
    def system(self) -> str:
        return _bound_system(self.native)

    def activity(self) -> Activity:
        if not self.native.in_transaction():
            return Activity.NONE
        if self.native.new or self.native.dirty or self.native.deleted:
            return Activity.WRITTEN
        return SqlalchemyConnection(self.native.connection()).activity()

    def check(self, dialect: Dialect) -> None:
        SqlalchemyConnection(self.native.connection()).check(dialect)

    def run(self, queries: Queries[T], dialect: Dialect) -> T:
        return SqlalchemyConnection(self.native.connection()).run(queries, dialect)

    def follow(self, *, in_test: bool) -> Uncommitted | None:
        return SqlalchemyConnection(self.native.connection()).follow(in_test=in_test)

    def begin(self) -> Watch | None:
        _bound_system(self.native)
        connection = self.native.connection()
        connections_of(self.native.get_transaction())  # raises before the task runs if this version hides them
        watch = SqlalchemyConnection(connection).begin()
        return None if watch is None else _SessionWatch(watch, self.native)


def scoped(session: scoped_session[Any]) -> SqlalchemySession:
    """Return the adapter for the session of the current scope, such as the current thread."""
    return SqlalchemySession(session())


class AsyncSqlalchemyConnection:
    name = "an async SQLAlchemy connection"

    def __init__(self, connection: AsyncConnection) -> None:
        self.native = connection

    @property
    def system(self) -> str:
        return self.native.dialect.name

    async def aactivity(self) -> Activity:
        return await self.native.run_sync(lambda connection: SqlalchemyConnection(connection).activity())

    async def acheck(self, dialect: Dialect) -> None:
        await self.native.run_sync(lambda connection: SqlalchemyConnection(connection).check(dialect))

    async def arun(self, queries: Queries[T], dialect: Dialect) -> T:
        return await self.native.run_sync(lambda connection: SqlalchemyConnection(connection).run(queries, dialect))

    async def afollow(self, *, in_test: bool) -> Uncommitted | None:
        observe(self.native, _AsyncClosing)
        return await self.native.run_sync(lambda connection: SqlalchemyConnection(connection).follow(in_test=in_test))

    async def abegin(self) -> Watch | None:
        return await self.native.run_sync(lambda connection: SqlalchemyConnection(connection).begin())


class AsyncSqlalchemySession:
    name = "an async SQLAlchemy session"

    def __init__(self, session: AsyncSession) -> None:
        self.native = session

    @property
    def system(self) -> str:
        return _bound_system(self.native.sync_session)

    async def aactivity(self) -> Activity:
        return await self.native.run_sync(lambda session: SqlalchemySession(session).activity())

    async def acheck(self, dialect: Dialect) -> None:
        await self.native.run_sync(lambda session: SqlalchemySession(session).check(dialect))

    async def arun(self, queries: Queries[T], dialect: Dialect) -> T:
        return await self.native.run_sync(lambda session: SqlalchemySession(session).run(queries, dialect))

    async def afollow(self, *, in_test: bool) -> Uncommitted | None:
        observe(self.native, _AsyncClosing)
        return await self.native.run_sync(lambda session: SqlalchemySession(session).follow(in_test=in_test))

    async def abegin(self) -> Watch | None:
        return await self.native.run_sync(lambda session: SqlalchemySession(session).begin())


def async_scoped(session: async_scoped_session[Any]) -> AsyncSqlalchemySession:
    """The async variant of `scoped`."""
    return AsyncSqlalchemySession(session())


class _Watch(Watch):
    def __init__(self, transaction: Uncommitted | None, connection: Connection) -> None:
        super().__init__(transaction)
        self._ended_by_statement = False
        self.connection = connection
        self.loop = running_loop()
        if connection.dialect.name == "postgresql":
            event.listen(connection, "after_cursor_execute", self._executed)

    def has_ended(self) -> bool:
        """Return whether the transaction was seen to end.

        An idle driver does not prove an end, because the driver begins its transaction only at the first statement.
        """
        return self._ended_by_statement or (self.transaction is not None and self.transaction.ended)

    def late_use(self) -> Callable[[], bool]:
        reference = ref(self.connection)

        def is_used() -> bool:
            connection = reference()
            return connection is not None and connection.in_transaction()

        return is_used

    def guard_cancel(self, undo: ExitStack) -> None:
        guard_cancel(self.connection.connection.driver_connection, undo)

    def abort(self, refuse: Refuse, undo: ExitStack) -> bool:
        return _abort(self.connection, self.loop, refuse, undo)

    def close(self) -> None:
        if self.connection.dialect.name == "postgresql":
            event.remove(self.connection, "after_cursor_execute", self._executed)
        del self.connection

    def _executed(self, connection: Connection, *_: object) -> None:
        """Note whether the statement that has just run, such as a plain `COMMIT`, has ended the transaction."""
        if _reports_idle(connection.connection.driver_connection):
            self._ended_by_statement = True


def _has_changed_column(state: Any) -> bool:
    return state.modified and any(state.attrs[each.key].history.has_changes() for each in state.mapper.column_attrs)


class _SessionWatch(Watch):
    """Follows the session's own transaction, which in a test may be a savepoint of the connection's."""

    def __init__(self, of_connection: _Watch, session: Session) -> None:
        super().__init__(of_connection.transaction)
        self._of_connection = of_connection
        self._session: Session | None = session
        self._root = session.get_transaction()
        self._committed: list[SessionTransaction | None] = []
        """The transactions and savepoints that the session has committed."""
        event.listen(session, "before_commit", self._committing)
        event.listen(session, "after_commit", self._note_commit)
        self._written: set[object] = set()
        event.listen(session, "after_flush", self._note_flush)
        if self.transaction is not None:
            self.transaction.before_commit = self._commit_others

    def has_ended(self) -> bool:
        session = self._session
        is_over = session is None or session.get_transaction() is not self._root or self._has_committed()
        return is_over or self._of_connection.has_ended()

    def has_failed(self) -> bool:
        return self._session is not None and not self._session.is_active

    def is_discarded(self) -> bool:
        """Return `True` unless the session was seen to commit, or its connection was seen to commit directly."""
        connection_committed = self.transaction is not None and self.transaction.ended and not self.transaction.is_discarded
        return not (self._has_committed() or connection_committed)

    def savepoint(self) -> Callable[[], bool]:
        open_savepoints = []
        each = None if self._session is None else self._session.get_nested_transaction()
        while each is not None:
            if each.nested:
                open_savepoints.append(each)
            each = each.parent
        return lambda: all(each in self._committed for each in open_savepoints)

    def has_other_connections(self) -> bool:
        return bool(self._others())

    def late_use(self) -> Callable[[], bool]:
        session = self._session
        assert session is not None
        objects: list[Any] = list(session)
        return lambda: session.in_transaction() or any(inspect(each).modified for each in objects)

    def late_changes(self) -> RowChanges:
        assert self._session is not None
        objects: list[Any] = list(self._session)
        return RowChanges(self._written, lambda: {state.key for state in map(inspect, objects) if _has_changed_column(state)})

    def _note_flush(self, session: Session, _context: object) -> None:
        self._written.update(inspect(each).key for each in session.dirty)

    def guard_cancel(self, undo: ExitStack) -> None:
        assert self._session is not None

        def guard(connection: Connection) -> None:
            if not (connection.closed or connection.invalidated):
                guard_cancel(connection.connection.driver_connection, undo)

        for each in connections_of(self._root):
            guard(each)
        _listen(self._session, "after_begin", lambda _session, _transaction, connection: guard(connection), undo)

    def abort(self, refuse: Refuse, undo: ExitStack) -> bool:
        assert self._session is not None

        def refuse_statements(_session: Session, _transaction: SessionTransaction, connection: Connection) -> None:
            _listen(connection, "before_cursor_execute", refuse, undo)

        _listen(self._session, "after_begin", refuse_statements, undo)
        connections = connections_of(self._session.get_transaction())
        ended = [_abort(each, self._of_connection.loop, refuse, undo) for each in connections]
        return all(ended)

    def close(self) -> None:
        if self.transaction is not None:
            self.transaction.before_commit = None
        if (session := self._session) is not None:
            event.remove(session, "before_commit", self._committing)
            event.remove(session, "after_commit", self._note_commit)
            event.remove(session, "after_flush", self._note_flush)
        self._of_connection.close()
        self._session = None
        self._root = None
        self._committed = []

    def _has_committed(self) -> bool:
        """Return whether the session has committed its transaction. `has_committed` is about the connection's transaction."""
        return self._root in self._committed

    def _committing(self, session: Session) -> None:
        """Handle the session's `before_commit` event, which SQLAlchemy also sends for a savepoint."""
        if not session.in_nested_transaction():
            self.before_commit()
            if any(_has_failed(each) for each in self._others()):
                raise Aborted(f"the session's transaction on another bind cannot commit, because {Aborted.why}")

    def _others(self) -> list[Connection]:
        own = self._of_connection.connection
        return [each for each in connections_of(self._root) if each is not own and each.in_transaction()]

    def _commit_others(self) -> None:
        """Commit the session's other connections, just before the watched connection commits.

        The watched connection records the job or step as done, so it must commit last. SQLAlchemy would commit the session's
        connections in any order. When SQLAlchemy later commits the other connections itself, it finds nothing to do.
        """
        for each in self._others():
            if isinstance(each.get_transaction(), TwoPhaseTransaction):  # it is prepared, so a failure loses nothing
                continue
            shares_dbapi_connection = (
                each.connection.dbapi_connection is self._of_connection.connection.connection.dbapi_connection
            )
            if not shares_dbapi_connection:
                each.connection.commit()

    def _note_commit(self, session: Session) -> None:
        self._committed.append(session.get_nested_transaction() or session.get_transaction())


class _Ending:
    """Overrides for a connection's transaction or savepoint. A session also ends its transactions through these methods."""

    connection: Connection
    is_active: bool

    def commit(self) -> None:
        if self._is_savepoint():
            _release_savepoint(self)
            return
        transaction = open_transactions.get(self.connection) if self.is_active else None
        if transaction is not None:
            if transaction.calls and transaction.is_open() and _has_failed(self.connection):
                cause = _async_cause.get(None) if self.connection.dialect.is_async else close_cause()
                if (error := transaction.failed_commit(cause)) is not None:
                    transaction.calls.clear()
                    raise error
            if transaction.before_commit is not None:
                transaction.before_commit()
        self._drop(is_commit=True)
        original(self).commit()
        if transaction is not None:
            transaction.is_committed = True

    def rollback(self) -> None:
        self._drop()
        original(self).rollback()

    def close(self) -> None:
        self._drop(_async_cause.get(DELIBERATE) if self.connection.dialect.is_async else close_cause())
        original(self).close()

    def _is_savepoint(self) -> bool:
        return isinstance(self, NestedTransaction)

    def _drop(self, cause: object = DELIBERATE, *, is_commit: bool = False) -> None:
        """Forget the writes of this transaction or savepoint, which is about to end. For a transaction, also end its record.

        `cause` is a value of `close_cause`. Writes for which `Write.is_accident(cause)` is true are reported as discarded.
        """
        transaction = open_transactions.get(self.connection) if self.is_active else None
        if transaction is None:
            return
        # A transaction owns all writes. A savepoint owns only the writes that are marked with its `id`.
        own_writes = [write for write in transaction.calls if not self._is_savepoint() or write.savepoint == id(self)]
        lost = [write for write in own_writes if write.is_accident(cause)]
        if lost and transaction.is_open():
            report(lost)
        if not self._is_savepoint():
            transaction.end(discarded=not is_commit)
            forget(self.connection)
            return
        for write in own_writes:
            transaction.calls.remove(write)


def _release_savepoint(savepoint: _Ending) -> None:
    """Release a savepoint and pass its jobs to the enclosing one. If the transaction has failed, the release itself raises."""
    original(savepoint).commit()
    if (transaction := open_transactions.get(savepoint.connection)) is not None:
        outer = _observed_savepoint(savepoint.connection)
        for write in transaction.calls:
            if write.savepoint == id(savepoint):
                write.savepoint = outer


class _Aborting:
    """Overrides `close` on a connection that is being aborted, so that the pool does not reuse the connection."""

    closed: bool
    dialect: Any

    def close(self) -> None:
        with _abort_locks[self]:  # waits for the abort
            pass
        if not self.closed and self.dialect.name == "postgresql":
            original(self).invalidate()
        original(self).close()


class _AsyncClosing:
    """Overrides that read the cause at the call, while the caller's exception is visible.

    `async with` calls `close` in the caller's task, but awaits the returned coroutine in another task.
    """

    def close(self) -> Coroutine[Any, Any, None]:
        return _with_cause(original(self).close(), close_cause())

    def commit(self) -> Coroutine[Any, Any, None]:
        return _with_cause(original(self).commit(), close_cause())


async def _with_cause(call: Awaitable[None], cause: object) -> None:
    token = _async_cause.set(cause)
    try:
        await call
    finally:
        _async_cause.reset(token)


def connections_of(transaction: SessionTransaction | None) -> set[Connection]:
    """Return the connections that a session's transaction uses.

    This reads a private attribute. SQLAlchemy has no public list, and its events would miss a connection that the
    `@app.transaction` function used before its `yield`.
    """
    if transaction is None:
        return set()
    require(transaction, "_connections", library="SQLAlchemy", purpose="find the connections of a session")
    return {connection for connection, *_ in list(transaction._connections.values())}


def _abort(connection: Connection, loop: AbstractEventLoop | None, refuse: Refuse, undo: ExitStack) -> bool:
    """Implement `Watch.abort`. Later statements are refused, because SQLAlchemy would reconnect after a rollback."""
    _listen(connection, "before_cursor_execute", refuse, undo)
    with _abort_locks.setdefault(connection, threading.Lock()):
        observe(connection, _Aborting)
        if connection.invalidated or not connection.in_transaction():
            return True
        raw = connection.connection.driver_connection
        if not (uses_libpq(raw) or is_from(raw, "asyncpg")):
            return disconnect(raw, undo)
        # Invalidate the connection at its rollback, so that SQLAlchemy reconnects. The rollback may send nothing to the server,
        # and so may not notice the disconnect. A connection that outlives the job would then stay broken.
        event.listen(connection, "rollback", lambda each: each.invalidate(), once=True)
        # Detach before disconnecting. The disconnect wakes the job's code, which would return the same entry to the pool.
        if loop is not None and connection.dialect.is_async:
            loop.call_soon_threadsafe(_detach, connection)
        else:
            _detach(connection)
    if is_from(raw, "asyncpg"):  # `_detach` terminates an asyncpg connection
        return True
    if isinstance(connection.engine.pool, NullPool):  # it gives up every connection by closing it
        return_to_pool(raw, loop, undo)
    return disconnect(raw, undo)  # outside the lock, because an event loop may be waiting for the lock


def _detach(connection: Connection) -> None:
    """Detach the connection from its pool, unless the job's code is already returning the connection to the pool.

    An asyncpg connection is also terminated here, because only its event loop can terminate it.
    """
    if connection.invalidated or not connection.in_transaction():
        return
    raw: Any = connection.connection.driver_connection
    if is_from(raw, "asyncpg"):
        if not raw.is_closed():
            connection.detach()
        raw.terminate()
    elif not raw.closed:
        connection.detach()


def _listen(target: object, name: str, listener: Callable[..., object], undo: ExitStack) -> None:
    if not event.contains(target, name, listener):
        event.listen(target, name, listener)
        undo.callback(event.remove, target, name, listener)


def _observed_savepoint(connection: Connection) -> int | None:
    """Observe the connection's innermost savepoint and return its `id`, or return `None` if no savepoint is open."""
    if (savepoint := connection.get_nested_transaction()) is None:
        return None
    observe(savepoint, _Ending)
    return id(savepoint)


def _driver_in_transaction(connection: Connection) -> bool:
    """Return whether the connection is in a transaction.

    The driver is asked too, because plain SQL or the driver can end a transaction without SQLAlchemy's knowledge.
    """
    if connection.closed or connection.invalidated or not connection.in_transaction():
        return False
    raw: Any = connection.connection.driver_connection
    if connection.dialect.name == "sqlite":
        return bool(raw.in_transaction)
    return _reports_idle(raw) is not True


def _has_failed(connection: Connection) -> bool:
    """Return whether Postgres would turn a commit into a rollback. With asyncpg and pg8000 that takes a round trip."""
    if connection.dialect.name != "postgresql":
        return False
    if (failed := has_failed(connection.connection.driver_connection)) is not None:
        return failed
    try:
        connection.exec_driver_sql("select 1", execution_options=_NO_STREAMING)
    except DBAPIError as error:
        if postgres_state(error) != _IN_FAILED_TRANSACTION:
            raise
        return True
    return False


def _bound_system(session: Session) -> str:
    try:
        return session.get_bind().dialect.name
    except UnboundExecutionError:
        raise ConfigError(
            "this SQLAlchemy session has no default bind, only one per mapped class: give it a `bind`, or use its connection "
            "to the store's database, session.connection(bind_arguments=…)"
        ) from None


@contextmanager
def _in_transaction(connection: Connection) -> Iterator[None]:
    """Join the caller's transaction or, in autocommit mode, run the block in a new transaction and commit it.

    SQLAlchemy may consider a transaction begun although the SQLite driver has none yet. This function then begins the
    transaction, and leaves the commit to the caller.
    """
    begin, must_commit = _begin_statement(connection)
    if begin is None:
        yield
        return
    connection.exec_driver_sql(begin)
    try:
        yield
        if must_commit:
            connection.exec_driver_sql("commit")
    except BaseException:
        # Roll back only a transaction that Rota must commit, which has none of the caller's work.
        # An invalidated connection has no transaction left.
        if must_commit and not connection.invalidated:
            connection.exec_driver_sql("rollback")
        raise


def _begin_statement(connection: Connection) -> tuple[str | None, bool]:
    """Return the statement that begins a transaction, and whether Rota must commit that transaction itself.

    The statement is `None` if none is needed. This extends SQLite's `begin_statement` to any database.
    """
    raw = connection.connection.driver_connection
    if connection.dialect.name == "sqlite":
        if is_from(raw, "aiosqlite") and not raw.in_transaction:  # type: ignore[union-attr]
            require_autocommit_access(raw, "_conn")
        return begin_statement(raw, autocommit_mode(getattr(raw, "_conn", raw)))  # type: ignore[arg-type]  # sqlite3, or aiosqlite
    if not _is_autocommit(connection):
        return None, False
    if connection.dialect.name == "postgresql" and not _idle(connection, raw):  # plain SQL has begun a transaction
        return None, False
    return "begin", True


def _is_autocommit(connection: Connection) -> bool:
    """Return whether the connection is in autocommit mode."""
    dbapi_connection = connection.connection.dbapi_connection
    try:
        return connection.dialect.detect_autocommit_setting(dbapi_connection)  # type: ignore[arg-type]
    except (NotImplementedError, AttributeError):
        # SQLAlchemy before 2.0.43 lacks that method. Every Postgres driver that it supports has this attribute.
        return getattr(dbapi_connection, "autocommit", False) is True


def _idle(connection: Connection, raw: object) -> bool:
    """Return whether the driver's connection has no open transaction.

    asyncpg, psycopg and psycopg2 report this. Other drivers are probed with a savepoint, which fails outside a transaction.
    """
    if (idle := _reports_idle(raw)) is not None:
        return idle
    try:
        connection.exec_driver_sql("savepoint rota_idle")
    except DBAPIError as error:
        if error.orig is None:
            raise
        state, _ = postgres_error_details(error.orig)
        if state != _NO_ACTIVE_TRANSACTION:
            raise
        return True
    connection.exec_driver_sql("release savepoint rota_idle")
    return False


def _reports_idle(raw: object) -> bool | None:
    """Return whether the driver's connection is outside a transaction, or `None` if the driver does not show that."""
    if hasattr(raw, "is_in_transaction"):  # asyncpg
        return not raw.is_in_transaction()
    status = getattr(getattr(raw, "info", None), "transaction_status", None)
    return None if status is None else int(status) == 0  # libpq's PQTRANS_IDLE
