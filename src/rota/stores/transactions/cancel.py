"""Cancels the query that another thread runs on a psycopg or psycopg2 connection, within a time limit.

The drivers' `cancel()` holds the GIL until the server replies, so a silent server would freeze the whole process. Rota uses
the non-blocking cancel of libpq 17 if psycopg has it. Otherwise a thread calls `PQcancel` through ctypes, without the GIL.
"""

from __future__ import annotations

import _thread
import selectors
import socket
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import cache, partial
from time import monotonic, sleep
from typing import Any
from weakref import WeakKeyDictionary, finalize

from rota._utils.modules import imported_module

TIMEOUT = 2
"""Seconds for each wait for the server."""
ACTIVE = 1
"""libpq's transaction status during a query."""
_POLL_INTERVAL = 0.002
_cancels: WeakKeyDictionary[Any, Callable[[], None]] = WeakKeyDictionary()
"""For each guarded connection, a blocking cancel that releases the GIL."""


def cancel_query(connection: Any) -> bool:
    """Cancel the running query, if there is one. Return false if the query may still be running."""
    if connection.info.transaction_status != ACTIVE:
        return True
    is_psycopg3 = hasattr(connection, "pgconn")
    driver = sys.modules["psycopg" if is_psycopg3 else "psycopg2"]
    try:
        if is_psycopg3 and _can_poll(driver):
            return _cancel_by_polling(driver, connection)
        if connection in _cancels:
            return _cancel_in_thread(_cancels[connection])
        return _cancel_in_thread(connection.pgconn.get_cancel().cancel if is_psycopg3 else connection.cancel)
    except (driver.Error, OSError):
        return False


def guard_cancel(connection: Any, undo: ExitStack) -> None:
    """Keep a later cancel from freezing the process. Call this while no other thread uses the connection.

    Before libpq 17, async psycopg calls the blocking `cancel()` if its asyncio task is cancelled. So `cancel_query` replaces
    that method until `undo` closes.
    """
    psycopg2 = imported_module("psycopg2.extensions", "connection", "libpq_version")
    psycopg = imported_module("psycopg", "BaseConnection", "AsyncConnection")
    if psycopg2 and isinstance(connection, psycopg2.connection):
        _take_handle(connection, psycopg2.libpq_version.__module__)
    elif psycopg and isinstance(connection, psycopg.BaseConnection) and not _can_poll(psycopg):
        _take_handle(connection, psycopg.pq.PGconn.__module__)
        if isinstance(connection, psycopg.AsyncConnection):
            vars(connection)["cancel"] = partial(cancel_query, connection)
            undo.callback(vars(connection).pop, "cancel", None)


def socket_of(connection: Any) -> socket.socket:
    """Return a duplicate of the connection's socket.

    The driver may close its own descriptor at any time, and another socket may then get the same number.
    """
    return socket.socket(fileno=socket.dup(connection.fileno()))


def shut_down(duplicate: socket.socket) -> None:
    with suppress(OSError):  # the server has closed it
        duplicate.shutdown(socket.SHUT_RDWR)


@contextmanager
def dropped_if_late(connection: Any) -> Iterator[None]:
    """Shut the connection's socket down unless the block ends within `TIMEOUT`."""
    with socket_of(connection) as duplicate:
        timer = threading.Timer(TIMEOUT, shut_down, [duplicate])
        timer.start()
        try:
            yield
        finally:
            timer.cancel()
            timer.join()


def _can_poll(psycopg: Any) -> bool:
    """Return whether psycopg has the non-blocking cancel of libpq 17, which `_cancel_by_polling` needs."""
    return hasattr(psycopg, "capabilities") and psycopg.capabilities.has_cancel_safe()


def _cancel_by_polling(psycopg: Any, connection: Any) -> bool:
    """Use the non-blocking cancel of libpq 17. `cancel_safe` would need an event loop for an async connection."""
    statuses = psycopg.pq.PollingStatus
    events = {statuses.READING: selectors.EVENT_READ, statuses.WRITING: selectors.EVENT_WRITE}
    give_up_at = monotonic() + TIMEOUT
    request = connection.pgconn.cancel_conn()
    try:
        request.start()
        status = statuses.WRITING
        while status in events:
            with selectors.DefaultSelector() as selector:
                selector.register(request.socket, events[status])
                if not selector.select(give_up_at - monotonic()):
                    return False
            status = request.poll()
        return bool(status == statuses.OK)
    finally:
        request.finish()


def _cancel_in_thread(cancel: Callable[[], None]) -> bool:
    """Return whether `cancel` succeeds within `TIMEOUT`. Its thread lives on until the server replies or disconnects."""
    results: list[bool] = []

    def run() -> None:
        try:
            cancel()
        except Exception:  # noqa: BLE001  # each driver has its own
            results.append(False)
        else:
            results.append(True)

    # Under gevent, a `Thread` is a greenlet, in which the call would block all others.
    monkey = imported_module("gevent.monkey", "get_original")
    start_thread = monkey.get_original("_thread", "start_new_thread") if monkey else _thread.start_new_thread
    start_thread(run, ())
    give_up_at = monotonic() + TIMEOUT
    while not results and monotonic() < give_up_at:
        sleep(_POLL_INTERVAL)
    return any(results)


def _take_handle(connection: Any, extension: str) -> None:
    """Add the connection to `_cancels` if possible. libpq's cancel handle stays valid after the connection is closed."""
    libpq = _libpq_of(extension)
    pointer = getattr(getattr(connection, "pgconn", connection), "pgconn_ptr", None)
    if libpq is None or not isinstance(pointer, int):
        return
    from ctypes import create_string_buffer

    handle = libpq.PQgetCancel(pointer)

    def cancel() -> None:
        error = create_string_buffer(256)
        if not libpq.PQcancel(handle, error, len(error)):
            raise OSError(error.value)

    finalize(cancel, libpq.PQfreeCancel, handle).atexit = False  # at exit, a thread may still use the handle
    _cancels[connection] = cancel


@cache
def _libpq_of(extension: str) -> Any:
    """Return the libpq that a driver's extension module links to, or `None`. A process may have several versions of libpq."""
    try:
        from ctypes import CDLL, c_char_p, c_int, c_void_p

        libpq = CDLL(vars(sys.modules[extension])["__file__"])
        libpq.PQgetCancel.argtypes = libpq.PQfreeCancel.argtypes = [c_void_p]
        libpq.PQgetCancel.restype = c_void_p
        libpq.PQcancel.argtypes = [c_void_p, c_char_p, c_int]
    except (ImportError, KeyError, OSError, AttributeError):
        return None
    return libpq
