"""`KeyValues` as plain keys under the store's prefix."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Sequence
from contextlib import closing
from typing import Any

from rota.stores.redis.client import Client
from rota.stores.redis.script_loader import command

_SCAN_STEP = 1_000


class RedisKeyValues:
    def __init__(self, client: Client) -> None:
        self._client = client

    def get(self, keys: Sequence[str]) -> list[bytes | None]:
        return list(self._send(b"MGET", *map(self._key, keys))) if keys else []

    def set(self, key: str, value: bytes, keep: float | None) -> None:
        self._send(b"SET", self._key(key), value, *(() if keep is None else (b"EX", b"%d" % math.ceil(keep))))

    def add(self, key: str, value: bytes, keep: float) -> bool:
        return self._send(b"SET", self._key(key), value, b"NX", b"PX", b"%d" % math.ceil(keep * 1000)) is not None

    def delete(self, key: str) -> None:
        self._send(b"DEL", self._key(key))

    def increment(self, key: str) -> int:
        return int(self._send(b"INCR", self._key(key)))

    def expire(self, key: str, keep: float) -> None:
        self._send(b"EXPIRE", self._key(key), b"%d" % math.ceil(keep))

    def dump(self) -> Iterator[tuple[str, bytes, float | None]]:
        prefix = self._key("")
        pattern = re.sub(rb"[][*?\\]", rb"\\\g<0>", prefix) + b"*"
        for key in self._scan(pattern):
            left = int(self._send(b"PTTL", key))
            if (value := self._send(b"GET", key)) is not None:
                yield key.removeprefix(prefix).decode(), value, None if left == -1 else max(left, 1) / 1000

    def _scan(self, pattern: bytes) -> Iterator[bytes]:
        """Yield the matching keys. A cursor is valid only on one node, so this raises if the store moves meanwhile."""
        connections, cursor = self._client.connections, b"0"
        with closing(connections.connect()) as connection, connections.errors:
            while True:
                reply: Any = connection.request(command(b"SCAN", cursor, b"MATCH", pattern, b"COUNT", b"%d" % _SCAN_STEP))
                if connections.cluster is not None:
                    connections.cluster.confirm(connection)
                cursor, keys = reply
                yield from keys
                if cursor == b"0":
                    return

    def _send(self, *arguments: bytes) -> Any:
        return self._client.send(*arguments)

    def _key(self, key: str) -> bytes:
        return self._client.key(f"celery:{key}")
