"""The interface and the transaction and migration helpers of the SQLite file and memory engines."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable
from contextlib import suppress
from operator import methodcaller
from pathlib import Path
from typing import Protocol, TypeVar

from rota.errors import ConfigError, StoreError, StoreUnavailable
from rota.model import Migration, StoreWarning
from rota.stores.base.dialect import Params, Row
from rota.stores.sql import migrate as sql_migrate
from rota.stores.sqlite.queries import Cursor

T = TypeVar("T")

_MIN_VERSION = (3, 35, 0)
TEXT_FACTORY = methodcaller("decode", "utf-8", "surrogateescape")
"""Decodes any bytes, so that one job's corrupt arguments fail only that job and not the whole query."""


class Engine(Protocol):
    """The connections that a store and its clones share."""

    users: int
    """The number of open stores that use this engine."""

    def ready(self, auto_migrate: bool) -> list[str]:
        """Open the connections if necessary, and return the names of the migrations that this call ran.

        Without `auto_migrate`, missing or outdated tables raise `SchemaMismatch`.
        """
        ...

    def exists(self) -> bool:
        """Return whether the tables exist, without creating anything."""
        ...

    def pending(self) -> list[Migration]:
        """Return the migrations that would run, without creating anything."""
        ...

    def read(self, query: str, params: Params) -> list[Row]: ...

    def read_transaction(self, func: Callable[[Cursor], T]) -> T:
        """Run several reads on one snapshot."""
        ...

    def write(self, func: Callable[[Cursor], T], durable: bool) -> T: ...

    def write_one(self, query: str, params: Params) -> int:
        """Run `Cursor.change` as a durable transaction of its own."""
        ...

    def health(self) -> tuple[dict[StoreWarning, str], dict[str, str | int | float]]: ...

    def close(self) -> None: ...


class _Connection(sqlite3.Connection):
    """Closes without the `ResourceWarning` of Python 3.13 and newer, because a program need not close its app."""

    def __del__(self) -> None:
        with suppress(sqlite3.ProgrammingError):  # the database could not be opened
            self.close()


def connect(database: Path | str) -> sqlite3.Connection:
    """Open a connection in autocommit mode, for use by one thread at a time."""
    return sqlite3.connect(database, isolation_level=None, check_same_thread=False, cached_statements=256, factory=_Connection)


def commit(connection: sqlite3.Connection, func: Callable[[Cursor], T]) -> T:
    """Run `func` in the open transaction and commit, or roll back on any error."""
    try:
        result = func(Cursor(connection))
        connection.execute("commit")
    except BaseException:
        if connection.in_transaction:  # SQLite rolls back by itself after some errors
            connection.execute("rollback")
        raise
    return result


def migrate(cursor: Cursor) -> list[str]:
    """Create or upgrade the tables, and return the names of the migrations that ran."""
    cursor.script(sql_migrate.TABLE)
    return sql_migrate.migrate(cursor.run, cursor.script, "sqlite")


def has_tables(connection: sqlite3.Connection) -> bool:
    return bool(connection.execute("select 1 from sqlite_master where name = 'rota_migrations'").fetchone())


def is_current(connection: sqlite3.Connection) -> bool:
    """Return whether the tables exist and are compatible with this release."""
    return has_tables(connection) and sql_migrate.is_compatible(Cursor(connection).run, "sqlite")


def nested_write_error(path: Path | str) -> StoreError:
    """Return the error for a thread that starts a write inside its own transaction."""
    return StoreError(
        f"this thread is already writing to the SQLite file {path}: a limit's key function must not write to the store"
    )


def unsafe_error(path: Path, reason: str) -> StoreUnavailable:
    """Return the error for a file that SQLite would pair with the wrong write-ahead log."""
    return StoreUnavailable(f"the SQLite file {path} cannot be opened safely: {reason}")


def check_version() -> None:
    if sqlite3.sqlite_version_info < _MIN_VERSION:
        raise ConfigError(
            f"SQLite {sqlite3.sqlite_version} is too old: 3.35 or newer is needed. Use a Python that brings its own SQLite, "
            "as from `conda create -n rota -c conda-forge python`, or use a Postgres or Redis store"
        )
