"""Fresh places to keep jobs: for every run a new database on one Postgres server, a new SQLite file, or a new Valkey server."""

from __future__ import annotations

import shutil
import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cached_property
from itertools import count
from typing import Any, Protocol

import psycopg

from bench.environments import WORK
from bench.postgres import PostgresServer
from bench.valkey import RedisPlace, served_by, serving

_numbers = count(1)


class Place(Protocol):
    """One fresh store."""

    url: str

    def ask(self, query: str) -> Any:
        """The one value that the query answers."""
        ...

    def run(self, *statements: str) -> None:
        """Run statements, each committed."""
        ...

    def written(self) -> int:
        """A number that grows when anyone commits a change."""
        ...


class Tables(Place, Protocol):
    """One that has tables."""

    def columns(self, table: str) -> list[str]:
        """The names of a table's columns."""
        ...


@dataclass
class PostgresPlace:
    url: str
    connection: psycopg.Connection[Any]

    def ask(self, query: str) -> Any:
        row = self.connection.execute(query).fetchone()
        return row[0] if row else None

    def run(self, *statements: str) -> None:
        for statement in statements:
            self.connection.execute(statement)

    def columns(self, table: str) -> list[str]:
        return [column.name for column in self.connection.execute(f"select * from {table} limit 0").description or ()]

    def written(self) -> int:
        return int(self.ask("select pg_wal_lsn_diff(pg_current_wal_insert_lsn(), '0/0')::bigint"))


@dataclass
class SqlitePlace:
    url: str
    connection: sqlite3.Connection

    def ask(self, query: str) -> Any:
        row = self.connection.execute(query).fetchone()
        return row[0] if row else None

    def run(self, *statements: str) -> None:
        for statement in statements:
            self.connection.execute(statement)

    def columns(self, table: str) -> list[str]:
        return [column[0] for column in self.connection.execute(f"select * from {table} limit 0").description]

    def written(self) -> int:
        return int(self.ask("pragma data_version"))


class Stores:
    """Hands out fresh places. The Postgres server is started when it is first needed and stopped by `close`."""

    def __init__(self) -> None:
        self._server: PostgresServer | None = None

    @contextmanager
    def fresh(self, store: str) -> Iterator[Place]:
        make = {"postgres": self._postgres, "sqlite": self._sqlite, "redis": self._redis}[store]
        with make() as place:
            yield place

    def close(self) -> None:
        if self._server is not None:
            self._server.close()
            self._server = None

    @cached_property
    def server_version(self) -> str:
        with psycopg.connect(self._started().url()) as connection:
            return str(connection.execute("show server_version").fetchall()[0][0]).split()[0]

    @cached_property
    def redis_version(self) -> str:
        with self._redis() as place:
            return served_by(place)

    @contextmanager
    def _postgres(self) -> Iterator[PostgresPlace]:
        server = self._started()
        name = f"bench_{next(_numbers)}"
        with psycopg.connect(server.url(), autocommit=True) as admin:
            admin.execute(f"drop database if exists {name} with (force)")
            admin.execute(f"create database {name}")
            url = server.url(name)
            try:
                with psycopg.connect(url, autocommit=True) as connection:
                    yield PostgresPlace(url, connection)
            finally:
                admin.execute(f"drop database {name} with (force)")

    @contextmanager
    def _sqlite(self) -> Iterator[SqlitePlace]:
        folder = WORK / "sqlite" / str(next(_numbers))
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        file = folder / "jobs.db"
        try:
            connection = sqlite3.connect(file, isolation_level=None, timeout=30)
            try:
                yield SqlitePlace(f"sqlite:///{file}", connection)
            finally:
                connection.close()
        finally:
            shutil.rmtree(folder)

    @contextmanager
    def _redis(self) -> Iterator[RedisPlace]:
        with serving(WORK / "redis" / str(next(_numbers))) as place:
            yield place

    def _started(self) -> PostgresServer:
        if self._server is None:
            self._server = PostgresServer(WORK / "postgres")
        return self._server
