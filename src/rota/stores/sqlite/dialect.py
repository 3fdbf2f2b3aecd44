"""Runs the named queries on the caller's own SQLite connection, with any driver."""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Callable, Sequence
from functools import cache
from pathlib import Path
from typing import cast

import msgspec

from rota.errors import StoreError, StoreUnavailable
from rota.stores.base.dialect import Params, Queries, Row, Statement, Template, Value, WrongDatabase, template
from rota.stores.sqlite.errors import translate
from rota.stores.sqlite.files import FileId, deleted_but_open, file_id, open_under
from rota.stores.sqlite.queries import bind, query_statements
from rota.stores.sqlite.statx import quiet_file_id

_PARAMETER = re.compile(r":([a-z_]+)")
_RETURNS_ROWS = re.compile(r"\A(?:select|pragma|with)\b|\breturning\b")
_PACKED = re.compile(r"\bas\s+packed\b")


class SqliteDialect:
    """The `Dialect` of a SQLite file.

    The caller may have registered `sqlite3` converters for column types. To keep those converters from changing ids, the
    queries select ids as expressions, such as `id || ''`.
    """

    system = "sqlite"

    def __init__(self, place: str, files: Callable[[], list[Row]]) -> None:
        self.place = place
        """The store's path, for messages."""
        self.home: str | None = None
        """The store's path as SQLite reports it, or `None` until `learn` has run."""
        self._files = files
        """Runs the query `files`, which lists a connection's database files, on the store's own connection."""
        self._checked: list[FileId | None] = []
        """The identities of the database, its write-ahead log and the log's index at the last check."""
        self._database: FileId | None = None
        """The identity of the database file at the last check, to recognise that file after a rename."""

    def learn(self) -> None:
        self.home = _main_file(self._files())
        self._database = self._database or file_id(self.home)

    def statements(self, query: str, params: Params) -> list[Statement]:
        values = {name: cast(Value, bind(name, value)) for name, value in params.items()}
        return [Statement(each, values) for each in _templates(query)]

    def rows(self, query: str, answers: Sequence[Sequence[Row]]) -> list[Row]:
        for text, found in zip(query_statements()[query], answers, strict=True):
            if _returns_rows(text):
                plain = [[cell.decode() if isinstance(cell, bytes) else cell for cell in row] for row in found]
                if _is_packed(text):
                    return list(msgspec.json.decode(plain[0][0]))
                return list(plain)
        return []

    def check(self, known_as: object | None) -> Queries[None]:
        callers_files = yield "files", {}
        path = _main_file(callers_files)
        if self.home is None:
            self.learn()
        # With equal paths, the file must still exist. `_checked_file_id` also raises if a connection has a stale file open.
        if path and path == self.home and self._checked_file_id(path) is not None:
            return
        if not _same_file(path, self.home or ""):
            actual = f"the SQLite file {path}" if path else "a SQLite database in memory"
            raise WrongDatabase(
                f"the connection leads to {actual}, but the "
                f"store is in the SQLite file {self.home}: pass a connection to the store's own file, or make the call "
                "without one after your commit"
            )

    def _checked_file_id(self, path: str) -> FileId | None:
        """Return the identity of the file at this path, if there is one.

        Raises `StoreUnavailable` if one of the database's files was deleted or renamed, and any connection of this process
        still has that stale file open. SQLite does not reveal which connection it is, so it may be the caller's connection.
        """
        paths = [path, f"{path}-wal", f"{path}-shm"]
        current_ids = [quiet_file_id(each) or file_id(each) for each in paths]
        database_id = current_ids[0]
        if current_ids == self._checked:
            return database_id
        # The identity of the earlier database file, if the path now leads to another file.
        previous_id = self._database if self._database != database_id else None

        def stale_path() -> str | None:
            """Return a path whose deleted or renamed file is still open in this process."""
            if deleted := deleted_but_open(paths):
                return deleted
            return path if previous_id and open_under(previous_id) else None

        if stale_path():
            self._files()  # makes the store reopen its own connections
            if name := stale_path():
                raise StoreUnavailable(
                    f"the SQLite file {name} was deleted or replaced, and a connection of this process still uses the old one: "
                    "close all connections that were opened before, and reconnect"
                )
        self._checked = current_ids
        self._database = database_id
        return database_id

    def meaning(self, error: BaseException) -> StoreError:
        driver = _driver_error(error)
        name = getattr(driver, "sqlite_errorname", "")
        if name == "SQLITE_BUSY_SNAPSHOT":
            return StoreUnavailable(
                f"the SQLite file {self.place} has changed since your transaction first read it, so the transaction cannot "
                "write: roll it back and run it again, and start writing transactions with `begin immediate`"
            )
        if name.startswith(("SQLITE_BUSY", "SQLITE_LOCKED")):
            return StoreUnavailable(
                f"the SQLite file {self.place} is locked by another transaction, for longer than your connection's timeout: "
                "raise that, or find the transaction that stays open"
            )
        if name.startswith("SQLITE_READONLY") and name != "SQLITE_READONLY_DBMOVED":
            return StoreUnavailable(
                f"your connection to the SQLite file {self.place} is read-only ({driver}): open it without mode=ro and "
                "query_only, or check the permissions of the file and its directory"
            )
        if not name and isinstance(driver, sqlite3.ProgrammingError):  # raised by the driver, not by SQLite
            return StoreUnavailable(
                f"your connection to the SQLite file {self.place} does not work ({driver}): check that it is open and used "
                "in the thread that it belongs to"
            )
        return translate(driver, Path(self.place), 0)


def _main_file(files: Sequence[Row]) -> str:
    """Return the path of a connection's main database, or an empty string if it is in memory."""
    return next((file or "" for _, name, file in files if name == "main"), "")


def _same_file(one: str, other: str) -> bool:
    """Return whether both paths lead to the same existing file."""
    try:
        return bool(one and other) and Path(one).samefile(other)
    except FileNotFoundError:
        return False


@cache
def _returns_rows(statement: str) -> bool:
    return _RETURNS_ROWS.search(statement) is not None


@cache
def _is_packed(statement: str) -> bool:
    """Return whether the statement names its column `packed`: its only cell then holds all rows as a JSON array.

    The adapters of the caller's connection return no column names, so the name is read from the SQL.
    """
    return _PACKED.search(statement) is not None


@cache
def _templates(query: str) -> list[Template]:
    return [template(text, _PARAMETER) for text in query_statements()[query]]


def _driver_error(error: BaseException) -> sqlite3.Error:
    """Return the `sqlite3` error, which another library may have wrapped."""
    seen: BaseException | None = error
    while seen is not None:
        if isinstance(seen, sqlite3.Error):
            return seen
        seen = getattr(seen, "orig", None) or seen.__cause__
    return sqlite3.OperationalError(str(error) or type(error).__name__)
