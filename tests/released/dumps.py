"""Load the recorded stores with the databases' own drivers, so that no code of today's Rota writes them."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

from released import recorded, recorded_bytes

NAMESPACE = "released"
"""The Postgres schema and the Redis prefix of the dumps."""


@contextmanager
def loaded(kind: str, request: Any, folder: Path, release: str) -> Iterator[str]:
    """Yield the URL of a release's store of this kind."""
    if kind == "sqlite":
        yield load_sqlite(folder, release)
        return
    with (loaded_postgres if kind == "postgres" else loaded_redis)(request.getfixturevalue(f"{kind}_server"), release) as url:
        yield url


def load_sqlite(folder: Path, release: str) -> str:
    """Create `jobs.db` in the folder and return its URL."""
    with closing(sqlite3.connect(folder / "jobs.db")) as connection:
        connection.executescript(recorded_bytes("sqlite.sql", release).decode())
    return f"sqlite:///{folder / 'jobs.db'}"


@contextmanager
def loaded_postgres(server: Any, release: str) -> Iterator[str]:
    """Yield the URL of the recorded schema, and drop it afterwards."""
    with server.connect() as connection:
        connection.execute(recorded_bytes("postgres.sql", release))
    try:
        yield server.url(schema=NAMESPACE)
    finally:
        with server.connect() as connection:
            connection.execute(f"drop schema {NAMESPACE} cascade")


@contextmanager
def loaded_redis(server: Any, release: str) -> Iterator[str]:
    """Yield the URL of the recorded keys, and delete them afterwards. The dump holds bytes as Latin-1 text."""
    with server.client(encoding="latin-1") as client, client.pipeline(transaction=False) as pipeline:
        for command in recorded("redis", release):
            pipeline.execute_command(*command)
        pipeline.execute()
    try:
        yield server.url(prefix=NAMESPACE)
    finally:
        with server.client(encoding="latin-1") as client:
            client.delete(*client.keys(f"{{{NAMESPACE}}}*"))
