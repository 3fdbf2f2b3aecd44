"""The contract on servers with other builds, settings and topologies."""

from collections.abc import Iterator
from uuid import uuid4
from zlib import crc32

import pytest

from rota.testing.contract import StoreContract
from support.postgres_servers import PostgresServer
from support.redis_cluster import RedisCluster, clustered

pytestmark = pytest.mark.slow

STOCK_SAMPLE = 16
"""Without `--full`, one contract test in this many also runs on each of these servers."""
ON_CLUSTER = ("channels", "wakeups")
"""The contract's modules that always run on the cluster, where notifications use other commands."""


def case_marks(item: pytest.Function) -> list[pytest.MarkDecorator]:
    is_needed = "redis_cluster" in item.fixturenames and item.function.__module__.rpartition(".")[2] in ON_CLUSTER
    return [] if is_needed or crc32(item.name.encode()) % STOCK_SAMPLE == 0 else [pytest.mark.full]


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
