"""Reads of the server's views and functions that serve only a warning or a speed-up. A server may revoke any of them."""

from __future__ import annotations

import psycopg

from rota._utils.clock import monotonic
from rota.errors import StoreError
from rota.stores.base.dialect import Params, Row
from rota.stores.postgres.session import Session
from rota.stores.sql.database import RunQuery

_RETRY_SECONDS = 600.0
"""How long a refused query is not sent again. The server logs each refusal."""


def is_refusal(error: StoreError) -> bool:
    """Return whether the server has refused a query because this user lacks a privilege."""
    return isinstance(error.__cause__, psycopg.errors.InsufficientPrivilege)


def run_optional(session: Session, query: str, params: Params) -> list[Row] | None:
    """Run a query, or return `None` if this user may not. A refusal does not abort the session's transaction."""
    try:
        with session.transaction():
            return session.run(query, params)
    except psycopg.errors.InsufficientPrivilege:
        return None


class OptionalReads:
    """Like `run_optional`, for queries that a process repeats."""

    def __init__(self, read: RunQuery) -> None:
        self._read = read
        self._retry_at: dict[str, float] = {}

    def __call__(self, query: str, params: Params) -> list[Row] | None:
        if monotonic() < self._retry_at.get(query, 0):
            return None
        try:
            return self._read(query, params)
        except StoreError as error:
            if not is_refusal(error):
                raise
            self._retry_at[query] = monotonic() + _RETRY_SECONDS
            return None
