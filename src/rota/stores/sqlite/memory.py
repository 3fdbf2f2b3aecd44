"""The engine of `memory://`: the same queries as for a file, on one connection."""

from __future__ import annotations

import os
import sqlite3
import threading
from collections.abc import Callable
from contextlib import closing
from functools import cache
from pathlib import Path
from typing import TypeVar

from rota.model import Migration, StoreWarning
from rota.stores.base.dialect import Params, Row
from rota.stores.sqlite.channel import Commits
from rota.stores.sqlite.engine_base import TEXT_FACTORY, check_version, commit, connect, migrate, nested_write_error
from rota.stores.sqlite.errors import translate
from rota.stores.sqlite.queries import Cursor

T = TypeVar("T")


class MemoryEngine:
    """One connection to an in-memory database."""

    def __init__(self) -> None:
        check_version()
        self.users = 0
        self._inherited: list[sqlite3.Connection | None] = []
        """The connections of parent processes, kept so that the garbage collector does not close them."""
        self._start()

    def _start(self) -> None:
        self._lock = threading.RLock()
        self._connection: sqlite3.Connection | None = None
        self.commits = Commits()
        self._pid = os.getpid()

    def ready(self, auto_migrate: bool) -> list[str]:
        if self._pid != os.getpid():  # a forked child starts with an empty database of its own
            self._inherited.append(self._connection)
            self._start()
        if self._connection is None:
            with self._lock:
                if self._connection is None:
                    connection = connect(":memory:")
                    connection.text_factory = TEXT_FACTORY
                    script, ran = _schema()
                    connection.executescript(script)
                    self._connection = connection
                    return list(ran)
        return []

    def exists(self) -> bool:
        return True

    def pending(self) -> list[Migration]:
        return []  # the tables are always created at the current version

    def read(self, query: str, params: Params) -> list[Row]:
        with self._lock:
            assert self._connection is not None
            return Cursor(self._connection).run(query, params)

    def read_transaction(self, func: Callable[[Cursor], T]) -> T:
        with self._lock:
            assert self._connection is not None
            return func(Cursor(self._connection))

    def write(self, func: Callable[[Cursor], T], durable: bool) -> T:
        with self._lock:
            assert self._connection is not None
            if self._connection.in_transaction:
                raise nested_write_error(":memory:")
            before = self._connection.total_changes
            self._connection.execute("begin immediate")
            try:
                result = commit(self._connection, func)
            except sqlite3.Error as error:
                raise translate(error, Path(":memory:"), 0) from error
            changed = self._connection.total_changes != before
        if changed:
            self.commits.add()
        return result

    def write_one(self, query: str, params: Params) -> int:
        return self.write(lambda cursor: cursor.change(query, params), durable=True)

    def close(self) -> None:
        with self._lock:
            if self._connection is not None and self._pid == os.getpid():
                self._connection.close()
            self._connection = None

    def health(self) -> tuple[dict[StoreWarning, str], dict[str, str | int | float]]:
        return {}, {"store": "memory", "version": sqlite3.sqlite_version}


@cache
def _schema() -> tuple[str, tuple[str, ...]]:
    """Return a script that creates the current tables, and the names of the migrations that lead to them.

    The script runs eight times as fast as the migrations. That matters because a test suite opens a store for each test.
    """
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as connection:
        ran = migrate(Cursor(connection))
        return "\n".join(connection.iterdump()), tuple(ran)
