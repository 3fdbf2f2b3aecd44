"""Finds the node of a Redis Cluster that holds a store."""

from __future__ import annotations

from binascii import crc_hqx
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing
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
"""`Cluster.facts` looks for key prefixes that map to other primaries by trying "prefix-1", "prefix-2" and so on.

It stops at this number, so it may find no prefix for a primary that has few slots.
"""


class SlotRange(Struct, frozen=True):
    """Consecutive slots and the nodes that serve them."""

    slots: range
    primary: Node
    replicas: list[Node]
    ids: list[bytes]
    """The ids of those nodes, starting with the primary's."""


class _Members(Struct, frozen=True):
    """A *report*: the members of a cluster, as one of its nodes lists them."""

    nodes: Sequence[Node] = ()
    """The addresses, starting with that of the node itself."""
    ids: frozenset[bytes] = frozenset()


class Cluster:
    """Connects to the primary that owns the slot of a prefix. Thread-safe. Raises the driver's errors.

    The seeds are the nodes in the URL. This class also remembers the other nodes that it learns of, so it can connect after the
    seeds are gone. A node of another cluster can take over any address, so the right cluster is recognized by its node ids.
    """

    def __init__(self, address: Address, prefix: str) -> None:
        self._seeds = address.hosts
        self._encrypts = address.tls is not None
        self._prefix = prefix
        self._probe = command(b"EXISTS", b"{%b}" % prefix.encode())
        self._known = _Members()
        """The nodes to try before the seeds, starting with the last known owner."""

    def connect(self, open_node: Callable[[Node], Connection]) -> Connection:
        """Return a connection to a node that has just confirmed that it owns the slot."""
        known = self._known
        try:
            return self._find_owner(known, open_node)
        except _Unrecognized as error:
            # Most known nodes were removed or replaced. Start again from the report that has the most known node ids. If no
            # report has a known id, the cluster was rebuilt, and only the report of a seed is trusted.
            closest = max(error.reports, key=lambda report: self._closeness(report, known))
            shared_ids, is_seed = self._closeness(closest, known)
            if not shared_ids and not is_seed:
                raise
        return self._find_owner(closest, open_node)

    def _closeness(self, report: _Members, known: _Members) -> tuple[int, bool]:
        """Return how many of the known ids a node has reported, and whether that node is a seed."""
        return len(report.ids & known.ids), report.nodes[0] in self._seeds

    def _find_owner(self, known: _Members, open_node: Callable[[Node], Connection]) -> Connection:
        """Try the known nodes and then the seeds, follow their redirects, and return a connection to the owner of the slot.

        A node is trusted only if its cluster has more than half of the known ids. One shared id is not enough, because a node
        keeps its id when `CLUSTER RESET` takes it out of the cluster. If no id is known yet, any node is trusted. After a
        trusted node has redirected, the next node is trusted if its cluster has the owner's id.

        Raises `_Unrecognized` if nodes replied but none was trusted. After any other failure, raises the error of the owner if
        a redirect has named one, and otherwise the error of the first node.
        """
        untried = [*known.nodes, *self._seeds]
        expected_ids = known.ids
        errors: dict[Node, redis.RedisError] = {}
        untrusted_reports: list[_Members] = []
        owner: Node | None = None
        any_trusted = False
        while untried:
            node = untried.pop(0)
            if node in errors:
                continue
            try:
                with ExitStack() as cleanup:
                    connection = cleanup.enter_context(closing(open_node(node)))
                    ranges = self._ranges(connection)
                    report = _members(node, ranges)
                    is_trusted = not expected_ids or 2 * len(report.ids & expected_ids) > len(expected_ids)
                    if not is_trusted:
                        untrusted_reports.append(report)
                        raise redis.ConnectionError(_other_cluster(node))
                    any_trusted = True
                    served = _range_of(self._prefix, ranges)
                    redirect = self._redirect(connection, served)
                    self._known = report
                    if redirect is None or served is None:  # without `served`, there is never a redirect
                        # This node is the owner, so its connection stays open.
                        cleanup.pop_all()
                        return connection
                # The node has redirected to the owner. The other known nodes would name the same owner, so they are dropped.
                # The seeds are kept, because a seed may be the owner under a better address.
                errors[node] = redirect
                owner = served.primary
                untried = [owner, *self._seeds]
                expected_ids = frozenset(served.ids[:1])  # the owner's id
            except redis.RedisError as error:
                errors[node] = error
        if untrusted_reports and not any_trusted:
            raise _Unrecognized(untrusted_reports)
        raise errors[owner] if owner is not None else next(iter(errors.values()))

    def confirm(self, connection: Connection) -> None:
        """Raise unless the node holds the whole store: it owns the slot, and the slot is not migrating to another node.

        The probe is a command with a key, because a node never redirects a command without one.
        """
        connection.request(self._probe)

    def facts(self, connection: Connection) -> dict[str, str]:
        """Return health facts: the store's primary, and some other primaries, each with a prefix that maps to it.

        The health check suggests these prefixes when several stores share a primary.
        """
        ranges = self._ranges(connection)
        own = _primary_of(self._prefix, ranges) or connection.node
        others = {each.primary for each in ranges} - {own}
        suggested: dict[Node, str] = {}  # a prefix for each other primary
        for suffix in range(1, _MAX_SUFFIX):
            if len(suggested) == min(len(others), _MAX_SUGGESTIONS):
                break
            prefix = f"{self._prefix}-{suffix}"
            if (primary := _primary_of(prefix, ranges)) is not None and primary != own:
                suggested.setdefault(primary, prefix)
        nodes = ", ".join(map(show_node, suggested))
        return {"primary": show_node(own), "free_prefixes": ", ".join(suggested.values()), "free_primaries": nodes}

    def _redirect(self, connection: Connection, served: SlotRange | None) -> redis.ResponseError | None:
        """Return the error with which the node redirects to the primary of `served`, or `None` if it owns the slot."""
        try:
            self.confirm(connection)
        except redis.ResponseError as error:
            if error_code(error) == "MOVED" and served is not None:
                return error
            if error_code(error) != "ASK":  # a node owns a slot until its migration ends
                raise
        return None

    def _ranges(self, connection: Connection) -> list[SlotRange]:
        reply: Any = connection.request(command(b"CLUSTER", b"SLOTS"))
        ranges = []
        for first, last, *entries in reply:
            primary, *replicas = (self._node(entry, connection.node[0]) for entry in entries)
            ids = [id for _, _, id, *_ in entries]
            ranges.append(SlotRange(range(first, last + 1), primary, replicas, ids))
        return ranges

    def _node(self, entry: list[Any], asked_host: str) -> Node:
        """Return the address of a node in `CLUSTER SLOTS`: [endpoint, port, id, other names]."""
        host, port = entry[:2]
        other_names = entry[3] if len(entry) > 3 else []  # a flat list of kinds and names, since Redis 7
        names = dict(zip(other_names[::2], other_names[1::2], strict=True))
        if self._encrypts and names.get(b"hostname"):  # certificates are usually issued for names
            host = names[b"hostname"]
        if host == b"?":  # the cluster prefers host names, and this node has none
            host = names.get(b"ip")
        return host.decode() if host else asked_host, port


class _Unrecognized(redis.ConnectionError):
    """No node that replied has most of the known nodes in its cluster."""

    def __init__(self, reports: Sequence[_Members]) -> None:
        super().__init__(_other_cluster(reports[0].nodes[0]))
        self.reports = reports


def _other_cluster(node: Node) -> str:
    return f"{show_node(node)} belongs to another cluster"


def _members(asked: Node, ranges: Sequence[SlotRange]) -> _Members:
    nodes = [asked, *(node for each in ranges for node in (each.primary, *each.replicas))]
    return _Members(list(dict.fromkeys(nodes)), frozenset(id for each in ranges for id in each.ids))


def _range_of(prefix: str, ranges: Sequence[SlotRange]) -> SlotRange | None:
    # This is the CRC16 by which Redis Cluster maps a hash tag to a slot.
    slot = crc_hqx(prefix.encode(), 0) % _SLOTS
    return next((each for each in ranges if slot in each.slots), None)


def _primary_of(prefix: str, ranges: Sequence[SlotRange]) -> Node | None:
    served = _range_of(prefix, ranges)
    return None if served is None else served.primary
