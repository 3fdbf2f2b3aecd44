"""Finds the node of a Redis Cluster that holds a store."""

from __future__ import annotations

from binascii import crc_hqx
from collections.abc import Callable, Sequence
from typing import Any

import redis
from msgspec import Struct

from rota.stores.redis.connection import Connection
from rota.stores.redis.errors import error_code
from rota.stores.redis.script_loader import command
from rota.stores.redis.url import Address, Node, show_node

_SLOTS = 16_384
_MAX_SUGGESTIONS = 5
_MAX_SUFFIX = 1_000
"""Where the search for free prefixes ends, since a primary may have very few slots."""


class SlotRange(Struct, frozen=True):
    """Consecutive slots and the nodes that serve them."""

    slots: range
    primary: Node
    replicas: list[Node]


class Cluster:
    """Connects to the primary that owns the slot of a prefix. Thread-safe. Raises the driver's errors.

    It remembers the nodes that it learns of, so it outlives its seeds.
    """

    def __init__(self, address: Address, prefix: str) -> None:
        self._seeds = address.hosts
        self._encrypts = address.tls is not None
        self._prefix = prefix
        self._probe = command(b"EXISTS", b"{%b}" % prefix.encode())
        self._nodes: Sequence[Node] = ()
        """The nodes to try before the seeds, starting with the last known owner."""

    def connect(self, open_node: Callable[[Node], Connection]) -> Connection:
        """Return a connection to a node that has just confirmed that it owns the slot."""
        untried = [*self._nodes, *self._seeds]
        errors: dict[Node, redis.RedisError] = {}
        owner: Node | None = None
        while untried:
            node = untried.pop(0)
            if node in errors:
                continue
            try:
                return self._connect_if_owner(node, open_node)
            except _NotOwner as redirect:
                # The other nodes would name the same owner, but a seed may reach it by a better address.
                errors[node], owner = redirect.error, redirect.owner
                untried = [owner, *self._seeds]
            except redis.RedisError as error:
                errors[node] = error
        raise errors[owner] if owner is not None else next(iter(errors.values()))

    def confirm(self, connection: Connection) -> None:
        """Raise unless the node holds the whole store. A command without a key is never redirected, so it cannot tell."""
        connection.request(self._probe)

    def facts(self, connection: Connection) -> dict[str, str]:
        """Return the primary of the store, and for some other primaries a prefix that lands on each."""
        ranges = self._ranges(connection)
        own = _primary_of(self._prefix, ranges) or connection.node
        others = {each.primary for each in ranges} - {own}
        free: dict[Node, str] = {}
        for suffix in range(1, _MAX_SUFFIX):
            if len(free) == min(len(others), _MAX_SUGGESTIONS):
                break
            prefix = f"{self._prefix}-{suffix}"
            if (primary := _primary_of(prefix, ranges)) is not None and primary != own:
                free.setdefault(primary, prefix)
        nodes = ", ".join(map(show_node, free))
        return {"primary": show_node(own), "free_prefixes": ", ".join(free.values()), "free_primaries": nodes}

    def _connect_if_owner(self, node: Node, open_node: Callable[[Node], Connection]) -> Connection:
        connection = open_node(node)
        try:
            ranges = self._ranges(connection)
            known = [each for served in ranges for each in (served.primary, *served.replicas)]
            try:
                self.confirm(connection)
            except redis.ResponseError as error:
                if error_code(error) == "MOVED" and (owner := _primary_of(self._prefix, ranges)) is not None:
                    self._nodes = list(dict.fromkeys([node, *known]))
                    raise _NotOwner(owner, error) from None
                if error_code(error) != "ASK":  # a node owns a slot until its migration ends
                    raise
        except BaseException:
            connection.close()
            raise
        self._nodes = list(dict.fromkeys([node, *known]))
        return connection

    def _ranges(self, connection: Connection) -> list[SlotRange]:
        reply: Any = connection.request(command(b"CLUSTER", b"SLOTS"))
        ranges = []
        for first, last, *entries in reply:
            primary, *replicas = (self._node(entry, connection.node[0]) for entry in entries)
            ranges.append(SlotRange(range(first, last + 1), primary, replicas))
        return ranges

    def _node(self, entry: list[Any], asked_host: str) -> Node:
        """Return the address of a node in `CLUSTER SLOTS`: [endpoint, port, id, other names]."""
        names = dict(zip(entry[3][::2], entry[3][1::2], strict=True)) if len(entry) > 3 else {}
        host = (self._encrypts and names.get(b"hostname")) or entry[0]  # certificates are usually issued for names
        if host == b"?":  # the cluster prefers host names, and this node has none
            host = names.get(b"ip")
        return host.decode() if host else asked_host, entry[1]


class _NotOwner(Exception):
    """A node redirected to the owner of the slot."""

    def __init__(self, owner: Node, error: redis.RedisError) -> None:
        self.owner = owner
        self.error = error


def _primary_of(prefix: str, ranges: Sequence[SlotRange]) -> Node | None:
    slot = crc_hqx(prefix.encode(), 0) % _SLOTS
    return next((each.primary for each in ranges if slot in each.slots), None)
