"""A job that inserts one row into the store's database: by itself, or with `BENCH_DECLARED` in `@app.transaction`."""

from __future__ import annotations

import os
import sqlite3
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import script
import tally

from rota import Rota

app = Rota(script.url())
if not (on_sqlite := app.url.startswith("sqlite")):
    import psycopg
_thread = threading.local()


@contextmanager
def transaction() -> Iterator[Any]:
    """Each thread keeps its connection, as a pool would."""
    if not hasattr(_thread, "connection"):
        path = app.url.removeprefix("sqlite:///")
        _thread.connection = sqlite3.connect(path, timeout=60) if on_sqlite else psycopg.connect(app.url, autocommit=True)
    with _thread.connection if on_sqlite else _thread.connection.transaction():
        yield _thread.connection


db = app.transaction(transaction)
DECLARED = bool(os.environ.get("BENCH_DECLARED"))


@app.task
def pay() -> None:
    tally.body()
    if DECLARED:
        db.get().execute("insert into payments values (1)")
        return
    with transaction() as connection:
        connection.execute("insert into payments values (1)")


def setup() -> None:
    app.store.open()
    with transaction() as connection:
        connection.execute("create table if not exists payments (amount integer)")


def fill(jobs: int) -> None:
    script.all_at_once(lambda n: pay.enqueue_many([()] * n), jobs)
