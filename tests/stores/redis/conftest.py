"""A Redis server for each test module, so that tests can inspect its keys."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from redis import Redis

    from support.redis_servers import RedisServer


@pytest.fixture(scope="module")
def server() -> Iterator[RedisServer]:
    """Without a file of what is written: nothing here outlives the server, and thousands of jobs are put in."""
    from support.redis_servers import serving

    with serving(appendonly="no") as server:
        yield server


@pytest.fixture
def redis_client(server: RedisServer) -> Iterator[Redis]:
    """A direct client of the server, which has no keys at first."""
    with server.client() as client:
        client.flushall()
        yield client
