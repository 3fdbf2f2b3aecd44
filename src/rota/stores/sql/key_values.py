"""`KeyValues` in the table `rota_celery`, which is created on first use."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

_PAGE = 500
"""Keys read per query."""
_SWEEP_INTERVAL = 60.0
"""Seconds between a process's deletions of expired rows."""
_UPSERT = (
    "insert into rota_celery as old (key, value, count, expires) values (?, ?, ?, ?) "
    "on conflict (key) do update set value = excluded.value, count = excluded.count, expires = excluded.expires"
)


class SqlKeyValues:
    """Stores keys and values with an expiry time, which is in Unix seconds, or infinite.

    The parameter `keep` is the number of seconds until a key expires. `None` means that the key never expires.

    `run(statement, *values)` executes a statement that has a `?` for each value, and returns its rows.
    """

    def __init__(self, run: Callable[..., list[Any]]) -> None:
        self._run = run
        self._swept_at = -math.inf

    def get(self, keys: Sequence[str]) -> list[bytes | None]:
        found: dict[str, bytes] = {}
        for start in range(0, len(keys), _PAGE):
            chunk = keys[start : start + _PAGE]
            placeholders = ",".join("?" * len(chunk))
            query = f"select key, value from rota_celery where key in ({placeholders}) and expires > ?"  # noqa: S608
            found.update(self._run(query, *chunk, time.time()))
        return [found.get(key) for key in keys]

    def set(self, key: str, value: bytes, keep: float | None) -> None:
        self._write(key, value, keep)

    def add(self, key: str, value: bytes, keep: float) -> bool:
        # An existing key is overwritten only if it has expired. A row is returned only if the value was written.
        return bool(self._write(key, value, keep, " where old.expires <= ? returning 1", time.time()))

    def delete(self, key: str) -> None:
        self._run("delete from rota_celery where key = ?", key)

    def increment(self, key: str) -> int:
        [(count,)] = self._run(
            "insert into rota_celery as old (key, count, expires) values (?, 1, ?) "
            "on conflict (key) do update set count = old.count + 1 returning count",
            key,
            math.inf,
        )
        return int(count)

    def expire(self, key: str, keep: float) -> None:
        self._run("update rota_celery set expires = ? where key = ?", time.time() + keep, key)

    def dump(self) -> Iterator[tuple[str, bytes, float | None]]:
        last = ""
        query = "select key, value, count, expires from rota_celery where key > ? and expires > ? order by key limit ?"
        while True:
            now = time.time()
            rows = self._run(query, last, now, _PAGE)
            if not rows:
                return
            for key, value, count, expires in rows:
                current = value if count is None else b"%d" % count  # `increment` changes only the count
                keep = None if math.isinf(expires) else expires - now
                yield key, current, keep
                last = key

    def _write(self, key: str, value: bytes, keep: float | None, clauses: str = "", *params: object) -> list[Any]:
        """Store a value. `clauses` are appended to the upsert, and `params` are their parameters."""
        now = time.time()
        if now - self._swept_at > _SWEEP_INTERVAL:
            self._swept_at = now
            self._run("delete from rota_celery where expires <= ?", now)
        # As on Redis, a value that is a number can be incremented. Up to 18 digits always fit into a bigint.
        count = int(value) if len(value) < 19 and value.isdigit() else None
        expires = math.inf if keep is None else now + keep
        return self._run(_UPSERT + clauses, key, value, count, expires, *params)


def schema(binary: str) -> list[str]:
    """Return the statements that create the table, given the database's type for bytes."""
    return [
        f"create table if not exists rota_celery (key text primary key, value {binary}, count bigint, expires float8 not null)",
        "create index if not exists celery_expiry on rota_celery (expires)",
    ]
