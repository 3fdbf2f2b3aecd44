"""The guestbook's database. Rota stores its jobs there too, so an account and its email commit in one transaction."""

from __future__ import annotations

from typing import Any

from sqlalchemy import URL, Connection, Engine, create_engine, event, make_url, text
from sqlalchemy.orm import Session

from .models import Base

PATIENCE = 15
"""Seconds that a SQLite writer waits for another."""


class Database:
    """Creates read and write sessions."""

    def __init__(self, url: str) -> None:
        # The ping replaces pooled connections that a restart of the database has closed.
        self._engine = create_engine(_for_sqlalchemy(make_url(url)), pool_pre_ping=True)
        self._writing = self._engine.execution_options(writing=True)
        if self._engine.dialect.name == "sqlite":
            _settle_transactions(self._engine)

    def reading(self) -> Session:
        return Session(self._engine)

    def writing(self) -> Session:
        return Session(self._writing)

    def prepare(self) -> None:
        """Create missing tables. A lock serializes processes that start at the same time."""
        with self._writing.begin() as connection:
            if self._engine.dialect.name == "postgresql":
                connection.execute(text("select pg_advisory_xact_lock(7300)"))
            Base.metadata.create_all(connection)

    def close(self) -> None:
        self._engine.dispose()


def _for_sqlalchemy(url: URL) -> URL:
    """Add the driver name, which SQLAlchemy needs in the URL and Rota does not."""
    return url.set(drivername="postgresql+psycopg") if url.drivername == "postgresql" else url


def _settle_transactions(engine: Engine) -> None:
    """Begin write transactions with `BEGIN IMMEDIATE`: SQLite rejects a write after a read that has become stale."""

    @event.listens_for(engine, "connect")
    def settle(connection: Any, _record: object) -> None:
        connection.isolation_level = None  # the `begin` listener starts transactions, not the driver
        connection.execute(f"pragma busy_timeout = {PATIENCE * 1000}")
        connection.execute("pragma foreign_keys = on")

    @event.listens_for(engine, "begin")
    def begin(connection: Connection) -> None:
        writing = connection.get_execution_options().get("writing")
        connection.exec_driver_sql("begin immediate" if writing else "begin")
