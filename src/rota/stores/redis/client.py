"""Runs Lua scripts and plain commands in Redis."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import islice
from typing import TypeVar

import redis
from msgspec import msgpack

from rota._utils.clock import Micros
from rota.errors import StoreUnavailable
from rota.stores.redis.connection import Connection
from rota.stores.redis.pool import Connections
from rota.stores.redis.script_loader import bulk_strings, command, evalsha_prefix, load_command, script

T = TypeVar("T")

MAX_PER_SCRIPT = 1_000
"""Maximum number of jobs that one script examines. The server does nothing else while a script runs."""

_encode = msgpack.Encoder().encode


class Client:
    """Runs scripts on the keys of one prefix. Thread-safe. Raises `StoreError` in place of driver errors."""

    def __init__(self, connections: Connections, prefix: str) -> None:
        self.connections = connections
        self.prefix = prefix
        self.base = b"{%b}" % prefix.encode()
        """The start of every key. The braces are a hash tag, which keeps all keys on one cluster node."""
        sharded = connections.cluster is not None
        self.subscribe = b"SSUBSCRIBE" if sharded else b"SUBSCRIBE"
        self.unsubscribe = b"SUNSUBSCRIBE" if sharded else b"UNSUBSCRIBE"
        self._mode = bulk_strings(b"sharded") if sharded else b""
        """The encoded `ARGV[3]`, which makes scripts publish on sharded channels. It is empty except on a cluster."""
        self._call_prefixes: dict[str, bytes] = {}
        """The encoded start of the EVALSHA command, by script name."""

    def clone(self) -> Client:
        return Client(self.connections.clone(), self.prefix)

    def run(self, name: str, *values: object, now: Micros | None = None, packed: bytes = b"") -> bytes:
        """Run the named script and return its MessagePack reply.

        The script's `ARGV[1]` is a MessagePack array of `now` followed by `values`. Its `ARGV[2]` is `packed`, unchanged.
        """
        payload = self.encode_call(name, *values, now=now, packed=packed)

        def evaluate(connection: Connection) -> object:
            try:
                try:
                    return connection.request(payload)
                except redis.exceptions.NoScriptError:  # a new server, or its script cache was flushed
                    connection.request(load_command(script(name)))
                    return connection.request(payload)
            # Valkey 9.1 leaves the script's digest out of its errors. Put it back, because `translate` needs it to find the
            # command that failed.
            except redis.ResponseError as error:
                error.args = (str(error).replace("script: on @", f"script: {script(name).digest.decode()}, on @"),)
                raise

        reply = self.connections.call(evaluate)
        assert isinstance(reply, bytes)
        return reply

    def send(self, *arguments: bytes) -> object:
        """Run a plain command and return the reply."""
        return self.connections.call(lambda connection: connection.request(command(*arguments)))

    def encode_call(self, name: str, *values: object, now: Micros | None = None, packed: bytes = b"") -> bytes:
        """Return a script call encoded in the Redis protocol."""
        call_prefix = self._call_prefixes.get(name)
        if call_prefix is None:
            call_prefix = evalsha_prefix(script(name), self.base, argument_count=3 if self._mode else 2)
            self._call_prefixes[name] = call_prefix
        encoded = _encode((now, *values))
        # After `call_prefix` come `ARGV[1]` and `ARGV[2]`, each as a bulk string: "$", the length, and the bytes.
        return b"%b$%d\r\n%b\r\n$%d\r\n%b\r\n%b" % (call_prefix, len(encoded), encoded, len(packed), packed, self._mode)

    def subscription_ended(self) -> StoreUnavailable:
        """Return the error for a subscription that a cluster node ended. The subscriber must connect again."""
        return StoreUnavailable(f"the jobs have moved to another node of the cluster at {self.connections.location}")

    def key(self, name: str) -> bytes:
        return b"%b:%b" % (self.base, name.encode())


def batched(items: Iterable[T], size: int = MAX_PER_SCRIPT) -> Iterator[list[T]]:
    """Split the items into lists of at most `size`, one for each script call."""
    rest = iter(items)
    while batch := list(islice(rest, size)):
        yield batch
