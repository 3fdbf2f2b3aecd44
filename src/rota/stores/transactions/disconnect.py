"""Ends the transaction of a driver's connection that another thread is using.

It cancels the query and drops the connection. `pg_terminate_backend` would need the session's process id, which takes a
statement to learn, and which a pooler passes on to other clients. After a rollback, later statements could commit.
"""

from __future__ import annotations

import logging
import sqlite3
import sys
from collections.abc import Callable
from contextlib import ExitStack, suppress
from inspect import iscoroutinefunction
from typing import TYPE_CHECKING, Any

from rota.stores.transactions.cancel import ACTIVE, cancel_query, dropped_if_late, shut_down, socket_of

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

log = logging.getLogger("rota")

_ROLL_BACK_AND_FAIL = "rollback and chain; do $$ begin raise 'Rota has interrupted this transaction'; end $$"
_ROLLED_BACK = ("P0001", "25P01")
"""The SQLSTATEs of that `raise`, and of that rollback if no transaction is open."""


def is_from(value: object, *packages: str) -> bool:
    """Return whether one of these packages defines the value's class or a base class."""
    return any(kind.__module__.partition(".")[0] in packages for kind in value.__class__.__mro__)


def uses_libpq(value: object) -> bool:
    return is_from(value, "psycopg", "psycopg2")


def disconnect(connection: Any, undo: ExitStack) -> bool:
    """End the transaction, and return whether the driver has a way to do that. It blocks.

    On SQLite this only interrupts the running statement. The caller must refuse later ones, which might commit by themselves.
    """
    if isinstance(connection, sqlite3.Connection):
        connection.interrupt()
    if not uses_libpq(connection):
        return False
    if connection.closed:
        return True
    with socket_of(connection) as duplicate:
        if connection.closed:
            return True
        undo.callback(_notice_disconnect, connection)
        try:
            _cancel(connection)  # first, because a pooler forwards it only for a client that is connected
        finally:
            shut_down(duplicate)
    return True


def roll_back(connection: Any, loop: AbstractEventLoop | None) -> None:
    """End the transaction of a connection that nothing would replace. Blocks until the server replies.

    The connection is left in a failed transaction, which has no locks and refuses the work's later statements.
    """
    try:
        if uses_libpq(connection):
            _cancel(connection)
            with dropped_if_late(connection):  # work that is inside `copy()` or `stream()` holds the driver's lock
                _call(connection.cursor().execute, _ROLL_BACK_AND_FAIL, loop)
        else:
            _call(connection.execute, _ROLL_BACK_AND_FAIL, loop)
    except Exception as error:
        state = getattr(error, "sqlstate", None) or getattr(error, "pgcode", None)
        if state not in _ROLLED_BACK:
            raise


def wait_until_closed(connection: Any, loop: AbstractEventLoop | None = None) -> bool:
    """Wait until the work's query has left a dropped psycopg connection, and return whether a pool would discard it."""
    with suppress(Exception):
        _call(connection.execute, "", loop)
    return bool(connection.closed)


def return_to_pool(connection: Any, candidates: list[Any], loop: AbstractEventLoop | None) -> None:
    """Let the psycopg pool among `candidates` replace a dropped connection. A connection has no public link to its pool."""
    module = sys.modules.get("psycopg_pool")
    if module is None or not is_from(connection, "psycopg"):
        return
    for pool in candidates:
        if issubclass(type(pool), (module.ConnectionPool, module.AsyncConnectionPool)) and wait_until_closed(connection, loop):
            with suppress(ValueError):  # the connection is not from this pool
                _call(pool.putconn, connection, loop)


def terminate_soon(connection: Any, loop: AbstractEventLoop, is_open: Callable[[], bool]) -> None:
    """Drop an asyncpg connection on its event loop, unless its transaction has ended by then."""

    def terminate() -> None:
        if is_open():
            connection.terminate()

    loop.call_soon_threadsafe(terminate)


def _cancel(connection: Any) -> None:
    """Cancel the running query, during which Postgres does not notice that its client is gone."""
    if not cancel_query(connection):
        log.warning("an interrupted query could not be cancelled, so its transaction keeps its locks until the query ends")


def _notice_disconnect(connection: Any) -> None:
    """Make the connection read the end of its socket, so that its driver and its pool know that it is closed."""
    with suppress(Exception):  # each driver has its own
        if connection.info.transaction_status == ACTIVE:  # another thread is reading
            return
        if is_from(connection, "psycopg"):
            connection.pgconn.consume_input()
        else:
            connection.poll()


def _call(method: Callable[[Any], Any], argument: object, loop: AbstractEventLoop | None) -> None:
    """Call a driver's method, on `loop` if the method is async, and wait for its end."""
    if loop is not None and iscoroutinefunction(method):
        from asyncio import run_coroutine_threadsafe

        run_coroutine_threadsafe(method(argument), loop).result()
    else:
        method(argument)
