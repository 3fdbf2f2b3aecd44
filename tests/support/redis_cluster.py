"""A real cluster of three primaries, each with a replica."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from typing import Any
from urllib.parse import urlencode

from support.redis_servers import HOST, SLOTS, RedisServer
from support.workers import eventually

PRIMARIES = 3


def ask(node: RedisServer, *words: object) -> Any:
    """Return a node's reply to a command, as the protocol has it."""
    with node.client(protocol=2) as client:
        client.response_callbacks.clear()
        return client.execute_command(*words)


class RedisCluster:
    def __init__(self, nodes: Sequence[RedisServer]) -> None:
        self.nodes = nodes
        self._by_id = {ask(node, "CLUSTER", "MYID"): node for node in nodes}

    def url(self, *seeds: RedisServer, login: str = "", host: str = HOST, **query: str) -> str:
        """The URL with these seeds, by default all nodes."""
        first = self.nodes[0]
        scheme, trusted = ("rediss", {"ssl_ca_certs": str(first.authority)}) if first.listen == "tls" else ("redis", {})
        hosts = ",".join(f"{host}:{node.port}" for node in seeds or self.nodes)
        return f"{scheme}+cluster://{login and f'{login}@'}{hosts}?{urlencode(trusted | query)}"

    def shard(self, prefix: str) -> list[RedisServer]:
        """The primary that holds a prefix, and its replicas."""
        node = next(node for node in self.nodes if node.running)
        slot = ask(node, "CLUSTER", "KEYSLOT", prefix)
        [entries] = [entries for first, last, *entries in ask(node, "CLUSTER", "SLOTS") if first <= slot <= last]
        return [self._by_id[entry[2]] for entry in entries]

    def primaries(self) -> list[RedisServer]:
        return [node for node in self.nodes if node.running and node.info("replication")["role"] == "master"]

    def other_primary(self, prefix: str) -> RedisServer:
        own = self.shard(prefix)[0]
        return next(node for node in self.primaries() if node is not own)

    def settle(self) -> None:
        """Wait until all nodes agree on the slots, and every primary has a replica that could take over."""

        def settled() -> bool:
            maps = [
                sorted(
                    (first, last, *(entry[2] for entry in entries)) for first, last, *entries in ask(node, "CLUSTER", "SLOTS")
                )
                for node in self.nodes
            ]
            links = [node.info("replication").get("master_link_status") for node in self.nodes]
            return (
                all(each == maps[0] for each in maps)
                and all(len(served) == 4 for served in maps[0])
                and links.count("up") == PRIMARIES
                and all("cluster_state:ok" in ask(node, "CLUSTER", "INFO") for node in self.nodes)
            )

        eventually(settled)

    def fail_over(self, prefix: str) -> None:
        """Have the replica take over in a planned failover."""
        primary, replica = self.shard(prefix)
        ask(replica, "CLUSTER", "FAILOVER")
        eventually(lambda: primary.info("replication")["role"] == "slave")

    @contextmanager
    def migrating(self, prefix: str) -> Iterator[None]:
        """Move the slot of a prefix to another primary. During the block, each of the two has half of the keys."""
        source = self.shard(prefix)[0]
        target = self.other_primary(prefix)
        slot, target_id = ask(source, "CLUSTER", "KEYSLOT", prefix), ask(target, "CLUSTER", "MYID")
        ask(target, "CLUSTER", "SETSLOT", slot, "IMPORTING", ask(source, "CLUSTER", "MYID"))
        ask(source, "CLUSTER", "SETSLOT", slot, "MIGRATING", target_id)
        keys = ask(source, "CLUSTER", "GETKEYSINSLOT", slot, 1_000_000)

        def move(some: list[str]) -> None:
            if some:
                ask(source, "MIGRATE", HOST, target.port, "", 0, 30_000, "KEYS", *some)

        move(keys[::2])
        try:
            yield
        finally:
            move(keys[1::2])
            for node in dict.fromkeys([target, source, *self.primaries()]):
                ask(node, "CLUSTER", "SETSLOT", slot, "NODE", target_id)

    def set(self, **settings: str | int) -> None:
        for node in self.nodes:
            node.set(**settings)

    def forget(self, prefix: str) -> None:
        self.shard(prefix)[0].forget(prefix)


@contextmanager
def clustered(version: str | None = None, **options: Any) -> Iterator[RedisCluster]:
    """A cluster that runs until the end of the block. `options` are those of each `RedisServer`."""
    usual = {"listen": "tcp", "appendonly": "no", "cluster_enabled": "yes", "cluster_allow_replica_migration": "no"}
    # Nodes ping each other more often with a short timeout, and a replica is listed once it has received something.
    quick = {"cluster_node_timeout": 1_000, "repl_ping_replica_period": 1}
    share = len(SLOTS) // PRIMARIES + 1
    with ExitStack() as stack:
        nodes: list[RedisServer] = []
        for number in range(2 * PRIMARIES):
            node = RedisServer(version, joins_cluster=True, **(usual | quick | options), peer=nodes[0] if nodes else None)
            nodes.append(stack.enter_context(closing(node)))
            node.start()
            ask(node, "CLUSTER", "SET-CONFIG-EPOCH", number + 1)
            if slots := SLOTS[number * share : (number + 1) * share]:
                ask(node, "CLUSTER", "ADDSLOTSRANGE", slots[0], slots[-1])
            for earlier in nodes[:-1]:
                ask(node, "CLUSTER", "MEET", HOST, earlier.port)
        for primary, replica in zip(nodes[:PRIMARIES], nodes[PRIMARIES:], strict=True):
            _replicate(primary, replica)
        cluster = RedisCluster(nodes)
        cluster.settle()
        cluster.set(cluster_node_timeout=15_000)  # a crowded machine must not cause a failover
        yield cluster


def _replicate(primary: RedisServer, replica: RedisServer) -> None:
    eventually(lambda: ask(replica, "CLUSTER", "REPLICATE", ask(primary, "CLUSTER", "MYID")))
