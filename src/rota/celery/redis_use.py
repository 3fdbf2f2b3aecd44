"""The `client` of a channel, for code that takes the broker for Redis."""

from __future__ import annotations

from collections.abc import Callable
from typing import NoReturn

from rota import NotSupported

_INSTEAD = "connect to Redis with a URL of its own, and count a queue with channel.queue_declare(name).message_count"


class NotRedis(NotSupported, AttributeError):
    """It is an `AttributeError` so that `hasattr` and `getattr` with a default work."""


class Client:
    """Stands for the Redis client of kombu's channel."""

    def __init__(self, size: Callable[[str], int]) -> None:
        self._size = size

    def llen(self, name: str | bytes) -> int:
        return self._size(name.decode() if isinstance(name, bytes) else name)

    def __getattr__(self, name: str) -> NoReturn:
        raise NotRedis(f"the broker is Rota, whose channel.client has llen but not {name}: {_INSTEAD}")
