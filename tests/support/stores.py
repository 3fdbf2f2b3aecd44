"""Empty stores for tests, of each kind."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from itertools import count
from pathlib import Path
from shutil import copyfile
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from support.postgres_servers import PostgresServer
    from support.redis_servers import RedisServer

_numbers = count(1)


MAIN_DRIVERS = pytest.mark.full(
    unless="^(?!.*(SQLAlchemy|psycopg, autocommit|from a pool))| Session, sqlite3| Connection, psycopg|AsyncSession, asyncpg"
)
"""Leaves the other ways of using SQLAlchemy, psycopg and asyncpg to `--full`."""


def kinds(default: object, *others: object) -> list[object]:
    """Return the parameters of a store fixture. The others are for tests marked `all_stores`; see `tiers.py`."""
    return [default, *(pytest.param(kind, marks=pytest.mark.full(other_store=True)) for kind in others)]


def only_full(*values: object) -> object:
    """Return a case for `parametrize` that runs only with `--full`."""
    return pytest.param(*values, marks=pytest.mark.full)


@contextmanager
def fresh_url(kind: str, request: pytest.FixtureRequest, folder: Path) -> Iterator[str]:
    """The URL of an empty store of this kind, which is gone afterwards."""
    match kind:
        case "sqlite":
            yield f"sqlite:///{folder / 'jobs.db'}"
        case "memory":
            yield "memory://"
        case "postgres":
            server: PostgresServer = request.getfixturevalue("postgres_server")
            with server.schema() as url:
                yield url
        case "redis":
            redis: RedisServer = request.getfixturevalue("redis_server")
            prefix = f"test{next(_numbers)}"
            yield redis.url(prefix=prefix)
            redis.forget(prefix)
        case _:
            raise ValueError(f"no store is called {kind!r}")


@contextmanager
def ready_url(kind: str, request: pytest.FixtureRequest, folder: Path) -> Iterator[str]:
    """The same, for tests that need no more than a store whose tables are there: making them takes longer than most tests.

    A file is a copy of one that was made before, and a schema may have been used and emptied.
    """
    match kind:
        case "sqlite":
            made: Path = request.getfixturevalue("sqlite_tables")
            yield f"sqlite:///{copyfile(made, folder / 'jobs.db')}"
        case "postgres":
            server: PostgresServer = request.getfixturevalue("postgres_server")
            with server.tables() as url:
                yield url
        case _:
            with fresh_url(kind, request, folder) as url:
                yield url


@contextmanager
def fresh_database(kind: str, request: pytest.FixtureRequest, folder: Path) -> Iterator[str]:
    """The URL of an empty database of this kind, for programs that keep tables of their own beside the store's."""
    if kind != "postgres":
        with fresh_url(kind, request, folder) as url:
            yield url
        return
    server: PostgresServer = request.getfixturevalue("postgres_server")
    with server.database() as url:
        yield url


@contextmanager
def ready_database(kind: str, request: pytest.FixtureRequest, folder: Path) -> Iterator[str]:
    """The same, with the store's tables."""
    if kind != "postgres":
        with ready_url(kind, request, folder) as url:
            yield url
        return
    server: PostgresServer = request.getfixturevalue("postgres_server")
    with server.database(tables=True) as url:
        yield url
