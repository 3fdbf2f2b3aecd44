"""Transactions whose process has fallen silent, frozen perhaps, and which hold locks for which others wait.

Between two statements Postgres ends them itself, if it is told to. It never does while it waits to get rid of an answer that is
larger than the socket's buffer, or for the rest of a pipeline: there only another connection can.
"""

from __future__ import annotations

import logging
from contextlib import suppress
from typing import LiteralString

import psycopg

from rota.stores.database import Call
from rota.stores.postgres_queries import MARK

log = logging.getLogger("rota")

_SILENCE = "15s"
"""How long a transaction may hear nothing of its client."""


def bound(durable: bool) -> Call:
    """What has Postgres end the present transaction if its client falls silent between two statements."""
    return ("bound" if durable else "hurry_bound"), {"silence": _SILENCE}


def cut_off_silent(connection: psycopg.Connection[tuple[object, ...]]) -> None:
    """End the connections of Rota's own that have locked rows and waited for their client too long; nothing of it is committed.

    Those of another user of the database stay, and all do where this one may end none.
    """
    with suppress(psycopg.errors.InsufficientPrivilege):
        for pid, _ in connection.execute(_CUT_OFF, {"mark": MARK, "silence": _SILENCE}).fetchall():
            log.warning("the connection of Postgres's process %s was ended: it held locks, and its client stood still", pid)


_CUT_OFF: LiteralString = """
select pid, pg_terminate_backend(pid)
from pg_stat_activity
where datname = current_database() and usename = current_user and starts_with(query, %(mark)s)
  and backend_xid is not null and wait_event_type = 'Client' and state_change < now() - %(silence)s::interval
"""
