"""Checks that the Redis user may run every command a worker needs.

The check runs before a worker registers, because Redis does not roll back a script that is denied halfway.
"""

from __future__ import annotations

import redis

from rota.errors import StoreError
from rota.stores.redis.client import Client
from rota.stores.redis.connection import Connection
from rota.stores.redis.script_loader import command

_COMMANDS_BY_ARITY = (
    "del exists get hgetall hkeys hlen hrandfield hvals mget scard smembers subscribe zcard",
    "hdel hexists hget hmget hscan mset publish rpush sadd set setnx sismember srem sscan zrank zrem zscan zscore",
    "hincrby hset lrange zadd zcount zrange zrangebylex zrangebyscore zremrangebyrank zrevrange zrevrangebylex zunionstore",
)
"""Commands that take zero, one and two arguments after the key or channel.

A probe needs the right number of arguments, because the server checks that number before it checks permissions.
"""


def check(client: Client) -> None:
    """Raise `StoreError` listing the denied commands.

    Each command is queued in a transaction that is never executed. The server checks permissions when it queues a command.
    """
    key = client.key("ring")
    probes = {}
    for arity, names in enumerate(_COMMANDS_BY_ARITY):
        arguments = (b"1", key)[:arity]  # dummies that also suit ZUNIONSTORE, which takes a number of keys and a key
        for name in names.split():
            probes[name] = command(name.encode(), key, *arguments)
    if client.connections.cluster is not None:
        del probes["publish"], probes["subscribe"]
        probes["spublish"] = command(b"SPUBLISH", key, b"")
        probes["ssubscribe"] = command(b"SSUBSCRIBE", key)
        probes["pubsub|shardnumsub"] = command(b"PUBSUB", b"SHARDNUMSUB", key)
    with client.connections.borrow() as connection:
        try:
            connection.request(command(b"MULTI"))
            connection.send(b"".join(probes.values()))
            missing = [name for name in probes if _is_denied(connection)]
        finally:
            connection.close()  # discards the queued commands
    if missing:
        base = client.base.decode()
        raise StoreError(
            f"this user lacks permissions in Redis at {client.connections.location}: let it run "
            f"{', '.join(sorted(missing))} on the keys ~{base}* and the channels &{base}:*"
        )


def _is_denied(connection: Connection) -> bool:
    """Return whether the next reply is a permission error. Other errors (out of memory, replica) are reported elsewhere."""
    try:
        connection.read()
    except redis.ResponseError as error:
        return isinstance(error, redis.exceptions.NoPermissionError)
    return False
