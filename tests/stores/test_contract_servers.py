"""The contract on servers with other builds, settings and topologies."""

from collections.abc import Iterator
from uuid import uuid4

import pytest

from rota.testing.contract import StoreContract
from support.postgres_servers import PostgresServer
from support.redis_cluster import RedisCluster, clustered


@pytest.fixture(scope="module")
def redis_cluster() -> Iterator[RedisCluster]:
    with clustered() as cluster:
        yield cluster


class TestStockPostgres(StoreContract):
    """The contract on a distribution's Postgres with default settings and JIT."""

    @pytest.fixture
    def store_url(self, stock_postgres_server: PostgresServer) -> Iterator[str]:
        with stock_postgres_server.tables() as url:
            yield url


class TestAwkwardPostgres(StoreContract):
    """The contract in a Turkish database, on a server whose settings change how SQL is read and results are written."""

    @pytest.fixture
    def store_url(self, awkward_postgres_server: PostgresServer) -> Iterator[str]:
        with awkward_postgres_server.tables() as url:
            yield url


class TestRedisCluster(StoreContract):
    """The contract on a cluster of three primaries with replicas, in a random slot for each test."""

    @pytest.fixture
    def store_url(self, redis_cluster: RedisCluster) -> Iterator[str]:
        prefix = uuid4().hex
        yield redis_cluster.url(prefix=prefix)
        redis_cluster.forget(prefix)
