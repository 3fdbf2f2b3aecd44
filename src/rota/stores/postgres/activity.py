"""Reads `pg_stat_activity`, which a server may hide from ordinary users."""

from __future__ import annotations

from rota.stores.base.dialect import Params, Row
from rota.stores.sql.database import RunQuery


def sees_sessions(run: RunQuery) -> bool:
    """Return whether this user may read the view. A refused read would abort the transaction, and fill the server's log."""
    [(is_allowed,)] = run("sees_sessions", {})
    return bool(is_allowed)


def read_sessions(run: RunQuery, query: str, params: Params) -> list[Row] | None:
    """Run a query that reads the view, or return `None` if this user may not."""
    return run(query, params) if sees_sessions(run) else None
