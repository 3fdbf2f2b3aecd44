"""A redis-py without the private attributes that the store reads either works or is refused by name."""

from __future__ import annotations

from typing import Any

import pytest

from rota import ConfigError, Rota
from rota.stores.redis.pool import Connections
from support.redis_servers import RedisServer


def hide(monkeypatch: pytest.MonkeyPatch, hidden: str) -> list[str]:
    """Keep the driver's real connections, but hide one of their attributes from Rota. The list records each look-up."""
    build = Connections._build
    missed: list[str] = []

    class Driver:
        def __init__(self, real: object) -> None:
            self.real = real

        def __getattr__(self, name: str) -> Any:
            if name == hidden:
                missed.append(name)
                raise AttributeError(name)
            return getattr(self.real, name)

    monkeypatch.setattr(Connections, "_build", lambda *args: Driver(build(*args)))
    return missed


def test_a_driver_without_a_socket_is_refused(redis_server: RedisServer, monkeypatch: pytest.MonkeyPatch) -> None:
    hide(monkeypatch, "_sock")
    with Rota(redis_server.url()) as app, pytest.raises(ConfigError, match=r"redis-py \d.*install a newer Rota"):
        app.send("x")


def test_a_driver_without_a_parser_works(redis_server: RedisServer, monkeypatch: pytest.MonkeyPatch) -> None:
    missed = hide(monkeypatch, "_parser")
    with Rota(redis_server.url(prefix="driver")) as app:
        assert app.send("x").refresh().task == "x"
    redis_server.forget("driver")
    assert missed
