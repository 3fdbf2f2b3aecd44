"""Fixtures for a Redis store whose keys the tests delete."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing

import pytest
from redis import Redis

from rota.stores import open_store
from rota.stores.base import Store
from rota.stores.redis import repair
from stores.redis.repair.damage import FEW
from support.redis_servers import RedisServer


@pytest.fixture
def store(server: RedisServer, redis_client: Redis) -> Iterator[Store]:
    with closing(open_store(server.url())) as store:
        store.open()
        yield store


@pytest.fixture
def small_steps(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(repair, "_STEP_SIZE", FEW)
