"""The adapter for `sqlite3` connections."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Protocol, TypeVar

from rota.stores.base.dialect import Dialect, Row, Statement, Steps
from rota.stores.transactions.adapter import Activity, execute_steps

T = TypeVar("T")


class SqliteConnection:
    name = "a sqlite3 connection"
    system = "sqlite"

    def __init__(self, connection: sqlite3.Connection) -> None:
        self.native = connection

    def activity(self) -> Activity:
        return Activity.OPEN if self.native.in_transaction else Activity.NONE

    def check(self, dialect: Dialect) -> None:
        self._execute(dialect.check(None), dialect)  # takes microseconds, and cannot be cached

    def run(self, steps: Steps[T], dialect: Dialect) -> T:
        try:
            with _in_transaction(self.native):
                return self._execute(steps, dialect)
        except sqlite3.Error as error:
            raise dialect.meaning(error) from error

    def _execute(self, steps: Steps[T], dialect: Dialect) -> T:
        def execute(statement: Statement) -> list[Row]:
            cursor = self.native.cursor()
            cursor.row_factory = None  # override the caller's row factory
            try:
                cursor.execute(*statement.named())
                return [] if cursor.description is None else cursor.fetchall()
            finally:
                cursor.close()

        try:
            return execute_steps(steps, dialect, execute)
        except sqlite3.Error as error:
            raise dialect.meaning(error) from error


@contextmanager
def _in_transaction(connection: sqlite3.Connection) -> Iterator[None]:
    """Join the caller's transaction or, if there is none, begin one according to the connection's settings.

    sqlite3 itself begins one only before a write, and Rota's steps may read first.
    """
    begin, commits = begin_statement(connection, autocommit_mode(connection))
    if begin is None:
        yield
        return
    connection.execute(begin)
    try:
        yield
        if commits:
            connection.execute("commit")
    except BaseException:
        if connection.in_transaction:  # the transaction contains none of the caller's work
            connection.execute("rollback")
        raise


class Connection(Protocol):
    """The attributes that sqlite3 and aiosqlite connections share."""

    @property
    def in_transaction(self) -> bool: ...

    @property
    def isolation_level(self) -> str | None: ...


LEGACY_CONTROL = -1
"""The value of `autocommit` (Python 3.12 and later) when `isolation_level` controls transactions."""


def autocommit_mode(connection: sqlite3.Connection) -> int:
    return getattr(connection, "autocommit", LEGACY_CONTROL)


def begin_statement(connection: Connection, mode: int) -> tuple[str | None, bool]:
    """Return the statement that begins a transaction (`None` if one is open), and whether Rota must also commit it."""
    if connection.in_transaction:
        return None, False
    commits = connection.isolation_level is None if mode == LEGACY_CONTROL else bool(mode)
    return ("begin immediate" if commits else f"begin {connection.isolation_level or ''}"), commits
