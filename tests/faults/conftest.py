"""A store, an execution log and a fleet of processes for each fault, and disposable servers that a test may kill."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from fleet import Fleet

from rota import Rota
from support.postgres_servers import PostgresServer
from support.redis_servers import RedisServer, serving
from support.stores import kinds, ready_url


@pytest.fixture(params=kinds("sqlite", "postgres", "redis"))
def shared_url(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    """The URL of an empty store of each kind that others can reach."""
    with ready_url(request.param, request, tmp_path) as url:
        yield url


@pytest.fixture
def url(shared_url: str) -> str:
    """Of a store that several processes can share."""
    return shared_url


@pytest.fixture
def execution_log(tmp_path: Path) -> Path:
    return tmp_path / "ledger"


@pytest.fixture
def app(url: str) -> Iterator[Rota]:
    """The app as a process without the tasks' code has it."""
    with Rota(url) as app:
        yield app


@pytest.fixture
def fleet(tmp_path: Path, url: str, execution_log: Path) -> Iterator[Fleet]:
    fleet = Fleet(tmp_path, url, execution_log)
    try:
        yield fleet
    finally:
        fleet.close()


@pytest.fixture
def disposable_postgres(tmp_path: Path) -> Iterator[PostgresServer]:
    """A server that the test may stop and kill."""
    server = PostgresServer()
    try:
        server.start()
        yield server
    finally:
        server.close()


@pytest.fixture
def disposable_redis() -> Iterator[RedisServer]:
    """A Redis server that the test may stop and kill."""
    with serving() as server:
        yield server
