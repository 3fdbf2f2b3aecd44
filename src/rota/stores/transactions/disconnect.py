"""Ends the transaction of a driver's connection that another thread is using.

It cancels the query and drops the connection. `pg_terminate_backend` would need the session's process id, which takes a
statement to learn, and which a pooler passes on to other clients. After a rollback, later statements could commit.
"""

from __future__ import annotations

import socket
import sqlite3
from collections.abc import Callable
from contextlib import suppress
from inspect import iscoroutinefunction
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

_CANCEL_TIMEOUT = 2.0


def is_from(value: object, *packages: str) -> bool:
    """Return whether one of these packages defines the value's class or a base class."""
    return any(kind.__module__.partition(".")[0] in packages for kind in value.__class__.__mro__)


def uses_libpq(value: object) -> bool:
    return is_from(value, "psycopg", "psycopg2")


def disconnect(connection: Any) -> bool:
    """End the transaction, and return whether the driver has a way to do that. It blocks.

    On SQLite this only interrupts the running statement. The caller must refuse later ones, which might commit by themselves.
    """
    if isinstance(connection, sqlite3.Connection):
        connection.interrupt()
    if not uses_libpq(connection):
        return False
    if connection.closed:
        return True
    # The driver may close its descriptor at any time, and another socket may then get the number.
    with socket.socket(fileno=socket.dup(connection.fileno())) as duplicate:
        if not connection.closed:
            _cancel(connection)  # first, because a pooler forwards it only for a client that is connected
            with suppress(OSError):  # the server has closed it
                duplicate.shutdown(socket.SHUT_RDWR)
    return True


def terminate_soon(connection: Any, loop: AbstractEventLoop, is_open: Callable[[], bool]) -> None:
    """Drop an asyncpg connection on its event loop, unless its transaction has ended by then."""

    def terminate() -> None:
        if is_open():
            connection.terminate()

    loop.call_soon_threadsafe(terminate)


def _cancel(connection: Any) -> None:
    """Cancel the running query, during which Postgres does not notice that its client is gone."""
    cancel_safe = getattr(connection, "cancel_safe", None)
    with suppress(Exception):  # each driver has its own error for a server that it cannot reach
        if cancel_safe is None or iscoroutinefunction(cancel_safe):
            connection.cancel()
        else:
            cancel_safe(timeout=_CANCEL_TIMEOUT)
