"""Cancels the query that another thread runs on a psycopg or psycopg2 connection, within a time limit.

The drivers' `cancel()` holds the GIL until the server replies, so a silent server would freeze the whole process.
"""

from __future__ import annotations

import re
import selectors
import socket
import sys
import threading
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial
from time import monotonic
from typing import Any

TIMEOUT = 2
"""Seconds for each wait for the server. libpq accepts no shorter `connect_timeout`."""
ACTIVE = 1
"""libpq's transaction status during a query."""
_REFUSED_LOGIN = re.compile(
    r"FATAL: .*(too many c|connection slots are reserved|authentication failed for user"
    r"|is not permitted to log in|is not currently accepting connections)"
)
"""How PostgreSQL refuses a login at a connection limit, with an expired password, or for a closed role or database.

libpq gives no SQLSTATE for it.
"""


def cancel_query(connection: Any) -> bool:
    """Cancel the running query, if there is one. Return false if the query may still be running."""
    if connection.info.transaction_status != ACTIVE:
        return True
    is_psycopg3 = hasattr(connection, "pgconn")
    driver = sys.modules["psycopg" if is_psycopg3 else "psycopg2"]
    try:
        if is_psycopg3 and _can_poll(driver):
            return _cancel_by_polling(driver, connection)
        parameters = connection.info.get_parameters() if is_psycopg3 else connection.info.dsn_parameters
        # Only the blocking cancel is available. First make sure, on a new connection, that the server replies.
        _probe(driver, parameters | _login_of(connection))
        if is_psycopg3:
            connection.pgconn.get_cancel().cancel()
        else:
            connection.cancel()
    except (driver.Error, OSError):
        return False
    return True


def guard_cancel(connection: Any, undo: ExitStack) -> None:
    """Replace the `cancel()` of an async psycopg connection with `cancel_query`, until `undo` closes.

    This is needed only before libpq 17, where async psycopg calls the blocking `cancel()` if its asyncio task is cancelled.
    """
    psycopg = sys.modules.get("psycopg")
    is_async_psycopg = isinstance(connection, getattr(psycopg, "AsyncConnection", ()))  # false if psycopg is not imported
    if is_async_psycopg and not _can_poll(psycopg):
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


def _login_of(connection: Any) -> dict[str, Any]:
    """Return the password and the address in use. The connection's parameters may allow several addresses."""
    info = connection.info
    login = {"host": info.host, "hostaddr": None, "port": info.port, "password": info.password}
    with socket_of(connection) as duplicate:
        if duplicate.family in (socket.AF_INET, socket.AF_INET6):
            login["hostaddr"] = duplicate.getpeername()[0]
    return login


def _probe(driver: Any, parameters: dict[str, Any]) -> None:
    """Raise unless the server runs a query in time, or refuses the login.

    A successful login is no proof, because a pooler completes a login by itself.
    """
    try:
        probe = driver.connect(**parameters | {"connect_timeout": TIMEOUT})
    except driver.OperationalError as error:
        if _REFUSED_LOGIN.search(str(error)):
            return
        raise
    with closing(probe), dropped_if_late(probe):
        probe.autocommit = True
        probe.cursor().execute("select 1")
