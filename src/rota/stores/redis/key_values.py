"""`KeyValues`, in which a Celery application keeps values such as its results, as plain keys under the store's prefix."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Sequence
from contextlib import closing
from typing import Any

from msgspec import msgpack

from rota.errors import StoreUnavailable
from rota.stores.redis.client import Client
from rota.stores.redis.script_loader import command

_SCAN_STEP = 1_000


class RedisKeyValues:
    def __init__(self, client: Client) -> None:
        self._client = client

    def get(self, keys: Sequence[str]) -> list[bytes | None]:
        return list(self._send(b"MGET", *map(self._key, keys))) if keys else []

    def set(self, key: str, value: bytes, keep: float | None) -> None:
        options = [] if keep is None else ["EX", str(math.ceil(keep))]
        self._write("SET", key, value, options)

    def add(self, key: str, value: bytes, keep: float) -> bool:
        return self._write("SET", key, value, ("NX", "PX", str(math.ceil(keep * 1000)))) is not None

    def delete(self, key: str) -> None:
        self._send(b"DEL", self._key(key))

    def increment(self, key: str) -> int:
        return int(self._write("INCR", key))

    def expire(self, key: str, keep: float) -> None:
        self._send(b"EXPIRE", self._key(key), b"%d" % math.ceil(keep))

    def dump(self) -> Iterator[tuple[str, bytes, float | None]]:
        prefix = self._key("")
        # Escape the characters of the prefix that are special in a SCAN pattern.
        pattern = re.sub(rb"[][*?\\]", rb"\\\g<0>", prefix) + b"*"
        for key in self._scan(pattern):
            millis_left = int(self._send(b"PTTL", key))  # -1 for a key that never expires
            value = self._send(b"GET", key)
            if value is not None:
                keep = None if millis_left == -1 else max(millis_left, 1) / 1000
                yield key.removeprefix(prefix).decode(), value, keep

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

    def _write(self, name: str, key: str, value: bytes | None = None, options: Sequence[str] = ()) -> Any:
        """Run the named command even on a server at its memory limit, because a job cannot finish until its result is stored.

        If the server rejects the plain command for lack of memory, a script that may exceed the limit by half runs it.
        """
        values = [] if value is None else [value]
        try:
            return self._send(name.encode(), self._key(key), *values, *map(str.encode, options))
        except StoreUnavailable as error:
            if not error._out_of_memory:
                raise
        return msgpack.decode(self._client.run("write_value", name, self._key(key).decode(), options, packed=value or b""))

    def _send(self, *arguments: bytes) -> Any:
        return self._client.send(*arguments)

    def _key(self, key: str) -> bytes:
        return self._client.key(f"celery:{key}")
