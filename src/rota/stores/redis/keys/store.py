"""Reads and prunes lasting keys in Redis. The insert scripts take them."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import msgpack

from rota._utils.clock import Micros
from rota.model.lasting_keys import REQUEST_SPAN, KeyName, LastingKey
from rota.stores.redis.client import MAX_PER_SCRIPT, Client, batched
from rota.stores.redis.records import canonical_id

_MAX_PRUNE_BATCHES = 200

_found = msgpack.Decoder(tuple[Micros, list[str]]).decode


def find(client: Client, names: Sequence[KeyName]) -> list[LastingKey]:
    """`ExtendedStore.find_keys`."""
    return [_key(member) for batch in batched(names) for member in _found(client.run("find_keys", batch))[1]]


def held(client: Client, names: Sequence[KeyName], now: Micros | None) -> set[KeyName]:
    """Return those of these keys that are stored and have not expired."""
    at, members = _found(client.run("find_keys", names, now=now))
    return {key.name for key in map(_key, members) if key.holds_at(at)}


def used(client: Client, names: Sequence[KeyName]) -> list[str]:
    """`ExtendedStore.used_keys`."""
    keys = [key for _, key in names]
    return [key for batch in batched(keys) for key in msgpack.decode(client.run("used_keys", batch), type=list[str])]


def page(client: Client, limit: int, after: KeyName) -> list[LastingKey]:
    """`ExtendedStore.list_keys`."""
    start = "[{}\0{}\1".format(*after).encode()
    found = client.send(b"ZRANGEBYLEX", client.key("lasting_keys"), start, b"+", b"LIMIT", b"0", b"%d" % limit)
    assert isinstance(found, list)
    return [_key(member.decode()) for member in found]


def prune(client: Client, now: Micros | None) -> None:
    """Delete expired keys, with a bounded number of short scripts."""
    for _ in range(_MAX_PRUNE_BATCHES):
        if msgpack.decode(client.run("prune_keys", MAX_PER_SCRIPT, REQUEST_SPAN, now=now), type=int) < MAX_PER_SCRIPT:
            return


def _key(member: str) -> LastingKey:
    task, key, id, created_at, expires_at, *request = member.split("\0")
    digest, jobs = (request[0], tuple(map(canonical_id, request[1].split()))) if request else (None, ())
    return LastingKey(task, key, canonical_id(id), int(created_at), int(expires_at) if expires_at else None, digest, jobs)
