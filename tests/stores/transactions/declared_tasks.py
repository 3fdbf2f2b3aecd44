"""An isolated batch with a declared transaction, which its own process imports."""

from __future__ import annotations

import sqlite3
from contextlib import closing

from rota import Rota

app = Rota("memory://")


@app.transaction
def db():
    with closing(sqlite3.connect(app.url.removeprefix("sqlite:///"))) as connection, connection:
        yield connection
    raise OSError("after the commit")


@app.batch(size=3, wait=0, isolated=True, keep_result=True, max_attempts=1)
def record(numbers: list[int]) -> list[int | Exception]:
    db.get().executemany("insert into orders values (?)", [(number,) for number in numbers])
    return [ValueError() if number == 2 else -number for number in numbers]
