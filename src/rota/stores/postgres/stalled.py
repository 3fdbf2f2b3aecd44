"""Ends transactions whose client has stalled, for example in a frozen process, while they hold locks.

`idle_in_transaction_session_timeout` covers a stall between statements. It does not apply while Postgres is sending a result
that exceeds the socket buffer, or waiting for the rest of a pipeline. Only another connection can end those.
"""

from __future__ import annotations

import logging

import psycopg

from rota.errors import StoreError
from rota.stores.base.dialect import QueryCall
from rota.stores.postgres.queries import QUERY_MARKER
from rota.stores.sql.database import Send

log = logging.getLogger("rota")

_IDLE_TIMEOUT = "15s"
"""How long a transaction may wait for its client."""


def idle_timeout_call(durable: bool) -> QueryCall:
    """Return the call that makes Postgres abort the current transaction if its client stalls between statements."""
    return ("idle_timeout" if durable else "async_commit_idle_timeout"), {"timeout": _IDLE_TIMEOUT}


def terminate_stalled(send: Send) -> None:
    """Terminate Rota's connections that hold row locks and have waited too long for their client inside a statement.

    Connections of other database users are left alone. Does nothing if this user may not terminate connections.
    """
    try:
        _, found = send([("reset_role", {}), ("terminate_stalled", {"mark": QUERY_MARKER, "timeout": _IDLE_TIMEOUT})])
    except StoreError as error:
        if isinstance(error.__cause__, psycopg.errors.InsufficientPrivilege):
            return
        raise
    for pid, terminated in found:
        if terminated:
            log.warning("terminated Postgres backend process %s: it held locks, and its client had stalled", pid)
