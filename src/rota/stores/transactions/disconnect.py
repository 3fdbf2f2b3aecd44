"""Ends the transaction of a driver's connection that another thread is using.

Rota cancels the running query and drops the connection. Two alternatives do not work. `pg_terminate_backend` needs the
session's process id, which takes a statement to learn, and a pooler passes that process on to other clients. A plain rollback
would leave the connection usable, so the other thread's later statements could commit.

For a connection that must be kept, `roll_back` rolls back and then leaves the connection in a failed transaction.
"""

from __future__ import annotations

import logging
import sqlite3
import sys
import threading
from collections.abc import Callable
from contextlib import ExitStack, suppress
from functools import partial
from inspect import iscoroutinefunction
from typing import TYPE_CHECKING, Any

from rota.stores.transactions import cancel
from rota.stores.transactions.cancel import ACTIVE, cancel_query, dropped_if_late, shut_down, socket_of

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

log = logging.getLogger("rota")

# Rolls back, begins a new transaction (`and chain`), and makes that one fail, so that it rejects all later statements.
_ROLL_BACK_AND_FAIL = "rollback and chain; do $$ begin raise 'Rota has interrupted this transaction'; end $$"
_ROLLED_BACK = ("P0001", "25P01")
"""The expected SQLSTATEs of `_ROLL_BACK_AND_FAIL`: that of its `raise`, and that of its rollback outside a transaction."""
_POLL_INTERVAL = 0.01
_resizing = threading.Lock()


def is_from(value: object, *packages: str) -> bool:
    """Return whether one of these packages defines the value's class or a base class."""
    return any(kind.__module__.partition(".")[0] in packages for kind in value.__class__.__mro__)


def uses_libpq(value: object) -> bool:
    return is_from(value, "psycopg", "psycopg2")


def disconnect(connection: Any, undo: ExitStack) -> bool:
    """End the transaction by dropping the connection, and return whether that is possible. This function blocks.

    It is possible only with psycopg and psycopg2. With sqlite3, this function interrupts the running statement and returns
    `False`. The caller must then refuse later statements, which might autocommit.
    """
    if isinstance(connection, sqlite3.Connection):
        connection.interrupt()
    if not uses_libpq(connection):
        return False
    if connection.closed:
        return True
    with socket_of(connection) as duplicate:
        # Check again. If the other thread has just closed the connection, `duplicate` may belong to another socket.
        if connection.closed:
            return True
        undo.callback(_notice_disconnect, connection)
        try:
            # Cancel before the shutdown, because a pooler forwards a cancel request only for a client that is connected.
            _cancel(connection)
        finally:
            shut_down(duplicate)
    return True


def roll_back(connection: Any, loop: AbstractEventLoop | None) -> None:
    """End the transaction but keep the connection. Use this if nothing would replace a dropped connection.

    Blocks until the server replies. The connection is left in a failed transaction, which has no locks and refuses the other
    thread's later statements.
    """
    try:
        if uses_libpq(connection):
            _cancel(connection)
            execute = connection.cursor().execute
            if is_from(connection, "psycopg"):
                execute = partial(execute, prepare=False)  # Postgres cannot prepare two statements as one
            # Limit the wait for the driver's lock, which the other thread holds while it is inside `copy()` or `stream()`.
            with dropped_if_late(connection):
                _call(execute, _ROLL_BACK_AND_FAIL, loop)
        else:
            _call(_roll_back_asyncpg, connection, loop)
    except Exception as error:
        # `_ROLL_BACK_AND_FAIL` raises even when it works.
        state = getattr(error, "sqlstate", None) or getattr(error, "pgcode", None)
        if state not in _ROLLED_BACK:
            raise


def wait_until_closed(connection: Any) -> bool:
    """Wait for the other thread's query on a dropped psycopg connection to end.

    Return whether the connection is now marked as closed, in which case a pool discards it.
    """
    with suppress(Exception):
        # psycopg runs one statement at a time under a lock, so this empty statement waits for the other thread's query. It then
        # fails on the dropped socket, which marks the connection as closed.
        connection.execute("")
    return bool(connection.closed)


def enlarge_pool(connection: Any, loop: AbstractEventLoop | None, undo: ExitStack) -> None:
    """Let the psycopg pool of a dropped connection open one more connection, until `undo` closes.

    The extra connection stands in for the dropped one. Returning the dropped connection with `putconn` would not do: the other
    thread returns the connection too, and the pool would replace it twice.
    """
    pool: Any = getattr(connection, "_pool", None)
    if not is_from(pool, "psycopg_pool") or not pool.max_size:
        return
    if not iscoroutinefunction(pool.resize):
        _resize(pool, 1)
        undo.callback(_resize, pool, -1)
    elif loop is not None:
        from asyncio import run_coroutine_threadsafe

        run_coroutine_threadsafe(_aresize(pool, 1), loop)
        undo.callback(lambda: run_coroutine_threadsafe(_aresize(pool, -1), loop))


def return_to_pool(connection: Any, loop: AbstractEventLoop | None, undo: ExitStack) -> None:
    """When `undo` closes, return a dropped connection to its psycopg pool, if that pool has `close_returns`.

    Use this if the connection's owner only calls `close`, which does nothing on a dropped connection.
    """
    pool: Any = getattr(connection, "_pool", None)
    if not getattr(pool, "close_returns", False):
        return
    if not iscoroutinefunction(pool.putconn):
        undo.callback(pool.putconn, connection)
    elif loop is not None:
        from asyncio import run_coroutine_threadsafe

        undo.callback(lambda: run_coroutine_threadsafe(pool.putconn(connection), loop))
    enlarge_pool(connection, loop, undo)


def terminate_soon(connection: Any, loop: AbstractEventLoop, is_open: Callable[[], bool]) -> None:
    """Drop an asyncpg connection on its event loop, unless its transaction has ended by then."""

    def terminate() -> None:
        if is_open():
            connection.terminate()

    loop.call_soon_threadsafe(terminate)


def _cancel(connection: Any) -> None:
    """Cancel the running query. While a query runs, Postgres does not notice that its client is gone."""
    if not cancel_query(connection):
        log.warning(
            "an interrupted query could not be cancelled, so its transaction keeps its locks until the query ends. "
            "If the server gets the request late, it may cancel the next query on a connection that a resource keeps"
        )


def _resize(pool: Any, change: int) -> None:
    with _resizing:
        pool.resize(pool.min_size, pool.max_size + change)
    if change > 0 and pool.get_stats().get("requests_waiting"):
        with suppress(Exception):  # only a new request makes the pool grow, and it may time out
            pool.putconn(pool.getconn(_POLL_INTERVAL))


async def _aresize(pool: Any, change: int) -> None:
    await pool.resize(pool.min_size, pool.max_size + change)
    if change > 0 and pool.get_stats().get("requests_waiting"):
        with suppress(Exception):
            await pool.putconn(await pool.getconn(_POLL_INTERVAL))


async def _roll_back_asyncpg(connection: Any) -> None:
    """Run `_ROLL_BACK_AND_FAIL` as soon as the connection is free.

    If the server is silent, or the job's own query does not end in time, drop the connection instead.
    """
    from asyncio import sleep, timeout

    try:
        async with timeout(cancel.TIMEOUT):
            # On success the statement raises its deliberate error, which ends this loop. `roll_back` expects that error.
            while not connection.is_closed():
                with suppress(sys.modules["asyncpg"].InterfaceError):  # another operation is in progress
                    await connection.execute(_ROLL_BACK_AND_FAIL)
                await sleep(_POLL_INTERVAL)
    except TimeoutError:
        connection.terminate()


def _notice_disconnect(connection: Any) -> None:
    """Make the connection read the end of its socket, so that its driver and its pool know that it is closed."""
    with suppress(Exception):  # each driver has its own error for a closed socket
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
