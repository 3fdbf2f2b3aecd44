"""Expiring values by key, for results, revocations and retries. They use the store's connections, and no part of its layout."""

from __future__ import annotations

import math
import re
import time
from collections.abc import Iterator, Sequence
from functools import cache
from typing import Any, Protocol

from rota.celery.settings import Settings, client

_SWEEP_INTERVAL = 60.0
"""Seconds between a process's deletions of expired rows."""
_CREATE_LOCK = 0x726F746163656C
"""The Postgres advisory lock under which the table is created."""


class Values(Protocol):
    """Each operation is atomic and raises `StoreError`. `keep` is in seconds, and `None` means forever."""

    def get(self, keys: Sequence[str]) -> list[bytes | None]: ...
    def set(self, key: str, value: bytes, keep: float | None) -> None: ...
    def delete(self, key: str) -> None: ...
    def increment(self, key: str) -> int: ...
    def expire(self, key: str, keep: float) -> None: ...
    def dump(self) -> Iterator[tuple[str, bytes, float | None]]:
        """Yield each key with its value and the seconds for which it is still kept. A count is in decimal digits."""


@cache
def values_at(url: str) -> Values:
    store: Any = client(url, Settings().max_payload).store
    if not hasattr(store, "_database"):
        return _RedisValues(store._client)
    return (_PostgresValues if store._database.kind == "postgres" else _SqliteValues)(store._database)


class _RedisValues:
    def __init__(self, redis: Any) -> None:
        self._redis = redis

    def get(self, keys: Sequence[str]) -> list[bytes | None]:
        return list(self._redis.send(b"MGET", *map(self._key, keys))) if keys else []

    def set(self, key: str, value: bytes, keep: float | None) -> None:
        self._redis.send(b"SET", self._key(key), value, *(() if keep is None else (b"EX", b"%d" % math.ceil(keep))))

    def delete(self, key: str) -> None:
        self._redis.send(b"DEL", self._key(key))

    def increment(self, key: str) -> int:
        return int(self._redis.send(b"INCR", self._key(key)))

    def expire(self, key: str, keep: float) -> None:
        self._redis.send(b"EXPIRE", self._key(key), b"%d" % math.ceil(keep))

    def dump(self) -> Iterator[tuple[str, bytes, float | None]]:
        prefix, cursor = self._key(""), b"0"
        pattern = re.sub(rb"[][*?\\]", rb"\\\g<0>", prefix) + b"*"
        while True:
            cursor, keys = self._redis.send(b"SCAN", cursor, b"MATCH", pattern, b"COUNT", b"1000")
            for key in keys:
                left = int(self._redis.send(b"PTTL", key))
                if (value := self._redis.send(b"GET", key)) is not None:
                    yield key.removeprefix(prefix).decode(), value, None if left == -1 else max(left, 1) / 1000
            if cursor == b"0":
                return

    def _key(self, key: str) -> bytes:
        return bytes(self._redis.key(f"celery:{key}"))


class _SqlValues:
    """Keeps them in the table `rota_celery`, which is created on first use."""

    def __init__(self, database: Any) -> None:
        self._database = database
        self._swept_at = -math.inf

    def get(self, keys: Sequence[str]) -> list[bytes | None]:
        found: dict[str, bytes] = {}
        for start in range(0, len(keys), 500):
            chunk = keys[start : start + 500]
            query = f"select key, value from rota_celery where key in ({','.join('?' * len(chunk))}) and expires > ?"  # noqa: S608
            found.update(self._run(query, *chunk, time.time()))
        return [found.get(key) for key in keys]

    def set(self, key: str, value: bytes, keep: float | None) -> None:
        now = time.time()
        count = int(value) if len(value) < 19 and value.isdigit() else None  # as on Redis, a number can be incremented
        self._run(
            "insert into rota_celery (key, value, count, expires) values (?, ?, ?, ?) "
            "on conflict (key) do update set value = excluded.value, count = excluded.count, expires = excluded.expires",
            *(key, value, count, math.inf if keep is None else now + keep),
        )
        if now - self._swept_at > _SWEEP_INTERVAL:
            self._swept_at = now
            self._run("delete from rota_celery where expires <= ?", now)

    def delete(self, key: str) -> None:
        self._run("delete from rota_celery where key = ?", key)

    def increment(self, key: str) -> int:
        [(count,)] = self._run(
            "insert into rota_celery as old (key, count, expires) values (?, 1, ?) "
            "on conflict (key) do update set count = old.count + 1 returning count",
            *(key, math.inf),
        )
        return int(count)

    def expire(self, key: str, keep: float) -> None:
        self._run("update rota_celery set expires = ? where key = ?", time.time() + keep, key)

    def dump(self) -> Iterator[tuple[str, bytes, float | None]]:
        last = ""
        query = "select key, value, count, expires from rota_celery where key > ? and expires > ? order by key limit 500"
        while rows := self._run(query, last, now := time.time()):
            last = rows[-1][0]
            for key, value, count, expires in rows:
                yield key, value if count is None else b"%d" % count, None if math.isinf(expires) else expires - now

    def _run(self, query: str, *params: object) -> list[Any]:
        raise NotImplementedError


def _schema(binary: str) -> list[str]:
    return [
        f"create table if not exists rota_celery (key text primary key, value {binary}, count bigint, expires float8 not null)",
        "create index if not exists celery_expiry on rota_celery (expires)",
    ]


class _SqliteValues(_SqlValues):
    def __init__(self, database: Any) -> None:
        super().__init__(database)
        if not self._run("select 1 from sqlite_master where name = 'celery_expiry'"):
            for statement in _schema("blob"):
                self._run(statement)

    def _run(self, query: str, *params: object) -> list[Any]:
        def run(cursor: Any) -> list[Any]:
            return list(cursor._connection.execute(query, params).fetchall())

        engine = self._database._engine
        return list(engine.read_transaction(run) if query.startswith("select") else engine.write(run, durable=True))


class _PostgresValues(_SqlValues):
    def __init__(self, database: Any) -> None:
        super().__init__(database)
        self._table = f"{database._queries.quoted}.rota_celery"
        if self._run("select to_regclass(?) is null", self._table)[0][0]:
            self._run("; ".join([f"select pg_advisory_xact_lock({_CREATE_LOCK})", *_schema("bytea")]))

    def _run(self, query: str, *params: object) -> list[Any]:
        table = self._table.replace("%", "%%") if params else self._table
        query = query.replace("?", "%s").replace("rota_celery", table)
        with self._database._pool.session(self._database._queries) as session:
            cursor = session.driver().execute(query, params or None, prepare=False)
            return list(cursor.fetchall()) if cursor.description else []
