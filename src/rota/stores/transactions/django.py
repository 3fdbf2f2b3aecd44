"""The adapter for Django's per-thread connections."""

from __future__ import annotations

import re
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from typing import Any, TypeVar

from django import conf
from django.db import connections, transaction
from django.db.backends.base.base import BaseDatabaseWrapper
from django.db.transaction import TransactionManagementError
from django.db.utils import Error

from rota._introspection.class_swap import observe, original
from rota._introspection.private_parts import require
from rota.errors import ConfigError
from rota.stores.base.dialect import Dialect, Queries, Row, Statement
from rota.stores.transactions.adapter import Activity, Refuse, Watch, cache_key, execute_queries, if_needed
from rota.stores.transactions.cancel import guard_cancel
from rota.stores.transactions.deferred import Commit, Deferred
from rota.stores.transactions.disconnect import disconnect, wait_until_closed

T = TypeVar("T")

_WATCHED_PARTS = ("closed_in_transaction", "dec_thread_sharing", "execute_wrappers", "inc_thread_sharing", "needs_rollback")
_only_reads = re.compile(r"[\s(]*(select|savepoint|release)\b", re.IGNORECASE).match


def pending_callbacks() -> list[Callable[[], object]]:
    """Return the `on_commit` callbacks of this thread's open transactions."""
    if not conf.settings.configured:
        return []
    # Each entry of Django's `run_on_commit` starts with the ids of its savepoints and the callback.
    return [call for connection in connections.all(initialized_only=True) for _, call, *_ in connection.run_on_commit]


def in_own_transaction(connection: Any) -> bool:
    """Return whether the connection is in a transaction other than the one that a `TestCase` never commits."""
    if connection.in_atomic_block:
        require(connection, "atomic_blocks", "run_on_commit", library="Django", purpose="follow an atomic block")
        return not all(getattr(block, "_from_testcase", False) for block in connection.atomic_blocks)
    return connection.connection is not None and not connection.autocommit


class DjangoConnection:
    name = "a Django connection"

    def __init__(self, connection: Any) -> None:
        self.native = connections[connection.alias]  # resolves a proxy to this thread's connection
        if isinstance(connection, BaseDatabaseWrapper) and connection is not self.native:
            raise ConfigError(
                "this Django connection and its transaction belong to another thread: use django.db.connection or "
                "connections[…] in the thread that enqueues"
            )
        self._written: bool | None = None
        """Whether the code inside `with watching()` has written, or `None` if `watching` was not used."""

    @property
    def system(self) -> str:
        return str(self.native.vendor)

    def activity(self) -> Activity:
        """Return what the connection has yet to commit.

        After `with watching()`, only the writes of that block count: if the block wrote nothing, the result is `NONE`. On
        SQLite the result is `OPEN` instead, because a write from before the block would hold the store's write lock.
        """
        if not in_own_transaction(self.native):
            return Activity.NONE
        if self._written:
            return Activity.WRITTEN
        was_watched = self._written is not None
        if was_watched and self.system != "sqlite":
            return Activity.NONE
        return Activity.OPEN

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Note for `activity` whether the block writes on this connection. Adding an `on_commit` callback counts as a write."""

        def watch(execute: Callable[..., object], sql: object, *rest: object) -> object:
            self._written = self._written or not _only_reads(str(sql))
            return execute(sql, *rest)

        self._written = False
        callbacks_before = len(self.native.run_on_commit)
        with self.native.execute_wrapper(watch):
            yield
        self._written = self._written or len(self.native.run_on_commit) > callbacks_before

    def check(self, dialect: Dialect) -> None:
        self.native.ensure_connection()
        if check := if_needed(dialect.check(cache_key(self.native.connection))):
            # On Postgres the check turns JIT compilation off for its transaction, so it needs a transaction.
            # On SQLite the check begins no transaction, because that could take the write lock.
            needs_transaction = self.system == "postgresql" and self.native.get_autocommit()
            with transaction.atomic(self.native.alias) if needs_transaction else nullcontext():
                self._execute(check, dialect)

    def run(self, queries: Queries[T], dialect: Dialect) -> T:
        try:
            with self._in_transaction():
                return self._execute(queries, dialect)
        except TransactionManagementError:  # its message already explains that the atomic block has failed
            raise
        except Error as error:
            raise dialect.meaning(error) from error

    def follow(self, *, in_test: bool) -> None:
        """Follow nothing: an atomic block always commits or rolls back, so it cannot discard jobs by accident."""

    def begin(self) -> Watch | None:
        if self.native.in_atomic_block and in_own_transaction(self.native):
            return _Watch(self.native)
        return None

    def after_commit(self, call: Callable[[], object]) -> None:
        """Run `call` after the caller's transaction commits, and never if it rolls back."""
        if isinstance(call, Deferred):
            observe(self.native, _Committing)
        transaction.on_commit(call, using=self.native.alias)

    def pending_callbacks(self) -> list[Callable[[], object]]:
        """Return the `on_commit` callbacks of the open transaction."""
        return [call for _, call, *_ in self.native.run_on_commit]

    @contextmanager
    def _in_transaction(self) -> Iterator[None]:
        """Join the caller's transaction or, if there is none, begin one according to the connection's settings."""
        if self.native.get_autocommit():  # the default outside atomic blocks
            with transaction.atomic(self.native.alias):
                yield
        elif self.system != "sqlite" or self.native.connection.in_transaction:
            yield
        else:
            # The queries may start with a savepoint, before which sqlite3 begins no transaction. Releasing that savepoint would
            # then commit, so begin the transaction here.
            with self.native.cursor() as cursor:
                cursor.execute(f"begin {self.native.settings_dict['OPTIONS'].get('transaction_mode') or ''}")
            try:
                yield
            except BaseException:
                self.native.connection.rollback()  # the transaction contains none of the caller's work
                raise

    def _execute(self, queries: Queries[T], dialect: Dialect) -> T:
        def execute(statement: Statement) -> list[Row]:
            with self.native.cursor() as cursor:
                cursor.execute(*statement.formatted())
                return [] if cursor.description is None else list(cursor.fetchall())

        return execute_queries(queries, dialect, execute)


class _Committing:
    """Overrides the method that runs the `on_commit` callbacks, which Django ends at the first error."""

    def run_and_clear_commit_hooks(self: Any) -> None:
        commit = Commit()
        if not self.in_atomic_block:  # otherwise nothing has committed, and Django refuses the call
            self.run_on_commit = [
                (savepoints, commit.callback(call) if isinstance(call, Deferred) else call, *rest)
                for savepoints, call, *rest in self.run_on_commit
            ]
        try:
            original(self).run_and_clear_commit_hooks()
        finally:
            commit.make_skipped()
        if commit.errors:
            commit.errors[0].add_note("The transaction has committed. The logger 'rota' names all that was not stored.")
            raise commit.errors[0]


class _Watch(Watch):
    """Observes an atomic block, which cannot commit early.

    While the block is open, the job's other threads may enqueue through its connection.
    """

    def __init__(self, connection: Any) -> None:
        super().__init__()
        require(connection, *_WATCHED_PARTS, library="Django", purpose="share and interrupt an @app.transaction")
        self._connection = connection
        self._committed = _Marker(connection)
        self._thread = threading.current_thread()
        connection.inc_thread_sharing()

    def has_ended(self) -> bool:
        return not in_own_transaction(self._connection)

    def has_committed(self) -> bool:
        return self._committed.is_called

    def has_failed(self) -> bool:
        return bool(self._connection.needs_rollback)

    def savepoint(self) -> Callable[[], bool]:
        """Like `Watch.savepoint`. An atomic block on another database also counts as a savepoint."""
        others = (each for each in connections.all(initialized_only=True) if each.in_atomic_block)
        markers = [_Marker(each) for each in {self._connection, *others}]
        return lambda: all(marker.is_kept() for marker in markers)

    def guard_cancel(self, undo: ExitStack) -> None:
        guard_cancel(self._connection.connection, undo)

    def abort(self, refuse: Refuse, undo: ExitStack) -> bool:
        wrappers = self._connection.execute_wrappers
        # Insert at the front, because an `execute_wrapper` block in the task's thread removes the last wrapper when it ends.
        wrappers.insert(0, refuse)
        undo.callback(wrappers.remove, refuse)
        if self._connection.closed_in_transaction:
            return True
        raw = self._connection.connection
        if not disconnect(raw, undo):
            return False
        if self._connection.settings_dict["OPTIONS"].get("pool") and wait_until_closed(raw):
            # Let the pool replace the dropped connection. The interrupted code cannot get the replacement, because Django does
            # not reconnect inside an atomic block.
            self._connection.close()
        return True

    def close(self) -> None:
        # Django's connections are per thread, and an atomic block exits on the connection of the current thread. If the block
        # began in another thread, the exit has missed the watched connection. That connection is still in its transaction, so
        # close it.
        if self._thread is not threading.current_thread():
            self._connection.close()
        self._connection.dec_thread_sharing()


class _Marker:
    """An `on_commit` callback that shows whether the open atomic blocks were rolled back.

    Django calls the marker after a commit, and drops it on a rollback. In a `TestCase` the marker stays pending instead.
    """

    def __init__(self, connection: Any) -> None:
        self.is_called = False
        self._connection = connection
        connection.on_commit(self)

    def __call__(self) -> None:
        self.is_called = True

    def is_kept(self) -> bool:
        return self.is_called or any(each is self for _, each, *_ in self._connection.run_on_commit)
