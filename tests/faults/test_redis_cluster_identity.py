"""A process recognizes its cluster by the ids of the nodes, since another cluster can take over any of their addresses."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack
from typing import NamedTuple

import pytest

from rota import Rota, StoreUnavailable
from support.redis_cluster import ask
from support.redis_servers import HOST, SLOTS, RedisServer, serving
from support.redis_versions import FETCHING
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(FETCHING)]


class Shard(NamedTuple):
    primary: RedisServer
    replica: RedisServer


@pytest.fixture
def shard() -> Iterator[Shard]:
    options = {"listen": "tcp", "appendonly": "no", "cluster_enabled": "yes", "repl_ping_replica_period": 1}
    with ExitStack() as stack:
        primary, replica = (stack.enter_context(serving(joins_cluster=True, **options)) for _ in range(2))
        ask(primary, "CLUSTER", "ADDSLOTSRANGE", SLOTS[0], SLOTS[-1])
        ask(replica, "CLUSTER", "MEET", HOST, primary.port)
        eventually(lambda: ask(replica, "CLUSTER", "REPLICATE", ask(primary, "CLUSTER", "MYID")))
        for node in (primary, replica):
            eventually(lambda node=node: is_up(node) and len(ask(node, "CLUSTER", "SLOTS")[0]) == 4)
        yield Shard(primary, replica)


def is_up(node: RedisServer) -> bool:
    return "cluster_state:ok" in ask(node, "CLUSTER", "INFO")


def url_of(*seeds: RedisServer) -> str:
    return "redis+cluster://" + ",".join(f"{HOST}:{seed.port}" for seed in seeds)


def start_another_cluster(node: RedisServer, reset: str = "HARD") -> None:
    """Make a node a cluster by itself, at the same address. After a `SOFT` reset it has the same id too."""
    with node.client(protocol=2) as client, client.pipeline(transaction=False) as commands:
        commands.execute_command("CLUSTER", "RESET", reset)
        commands.execute_command("CLUSTER", "ADDSLOTSRANGE", SLOTS[0], SLOTS[-1])
        commands.execute()
    node.kill_clients()
    eventually(lambda: is_up(node))


def fail_over(shard: Shard) -> None:
    """Make the replica the only node that it knows."""
    ask(shard.replica, "CLUSTER", "FAILOVER", "TAKEOVER")
    eventually(lambda: shard.primary.info("replication")["role"] == "slave")
    ask(shard.replica, "CLUSTER", "FORGET", ask(shard.primary, "CLUSTER", "MYID"))


@pytest.mark.parametrize(("reset", "seed"), [("HARD", "primary"), ("SOFT", "replica")])
def test_another_cluster_at_the_old_primarys_address_gets_no_job(shard: Shard, reset: str, seed: str) -> None:
    with Rota(url_of(getattr(shard, seed))) as app:
        app.send("quick")
        fail_over(shard)
        start_another_cluster(shard.primary, reset)
        job = app.send("quick")
        assert ask(shard.primary, "DBSIZE") == 0
    with Rota(url_of(shard.replica)) as fresh:
        assert fresh.get(job.id).id == job.id


def test_a_redirect_to_another_cluster_is_not_followed(shard: Shard) -> None:
    """Until the failover, the other nodes still name the dead primary's address."""
    with Rota(url_of(shard.replica, shard.primary)) as app:
        app.send("quick")
        ask(shard.replica, "CONFIG", "SET", "cluster-replica-no-failover", "yes")
        shard.replica.pause()
        ask(shard.primary, "FLUSHALL")
        start_another_cluster(shard.primary)
        shard.replica.resume()
        with pytest.raises(StoreUnavailable):
            app.send("quick")
        assert ask(shard.primary, "DBSIZE") == 0


def test_a_rebuilt_cluster_is_accepted_only_at_an_address_in_the_url(shard: Shard) -> None:
    with Rota(url_of(shard.primary)) as seeded, Rota(url_of(shard.replica)) as unseeded:
        for app in (seeded, unseeded):
            app.send("quick")
        shard.replica.kill()
        ask(shard.primary, "FLUSHALL")
        start_another_cluster(shard.primary)
        with pytest.raises(StoreUnavailable, match=f"{HOST}:{shard.primary.port} belongs to another cluster"):
            unseeded.send("quick")
        job = seeded.send("quick")
        assert [each.id for each in seeded.jobs()] == [job.id]
