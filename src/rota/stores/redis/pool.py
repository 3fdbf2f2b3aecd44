"""The Redis connection pool. Connections are opened on demand and checked before reuse."""

from __future__ import annotations

import socket
from collections.abc import Mapping
from contextlib import suppress
from functools import cache
from typing import Any

import redis
from msgspec import Struct
from redis.backoff import NoBackoff
from redis.connection import AbstractConnection
from redis.retry import Retry
from redis.sentinel import Sentinel

from rota.errors import StoreError
from rota.stores.redis.connection import Connection
from rota.stores.redis.errors import redact, translate
from rota.stores.redis.url import Address
from rota.stores.shared.errors import ErrorTranslator
from rota.stores.shared.lifecycle import at_exit
from rota.stores.shared.pool import ConnectionPool

_TCP_OPTIONS = {"TCP_KEEPIDLE": 30, "TCP_KEEPINTVL": 10, "TCP_KEEPCNT": 3, "TCP_USER_TIMEOUT": 30_000}
"""TCP options that detect a network that silently drops packets in 30 to 60 seconds instead of hours."""


class Timeouts(Struct, frozen=True):
    """Timeouts in seconds for connecting and for a reply."""

    connect: float
    reply: float


class Connections:
    """Pools connections and reuses the most recent first. Translates driver errors into Rota errors."""

    def __init__(self, address: Address, timeouts: Timeouts, max_size: int) -> None:
        self._address = address
        self._waits = timeouts
        self._max_size = max_size
        self._name: str | None = "rota"
        """The name in `CLIENT LIST`; `None` once the server has refused `CLIENT SETNAME`."""
        self.location = address.location
        self.errors: ErrorTranslator[redis.RedisError] = ErrorTranslator(redis.RedisError, self.translate_error)
        """Translates errors on connections that are not borrowed from the pool."""
        self._pool = ConnectionPool[None, Connection]([None], max_size, f"connections to Redis at {self.location}")
        at_exit(self)

    def clone(self) -> Connections:
        return Connections(self._address, self._waits, self._max_size)

    def borrow(self) -> PooledConnection:
        """Borrow a connection for one exchange: `with connections.borrow() as connection`. Translates driver errors."""
        return PooledConnection(self)

    def connect(self) -> Connection:
        """Open a new connection outside the pool. The caller must close it."""
        with self.errors:
            name = self._name
            try:
                return Connection(self._build(name), self._waits.reply, self.location)
            except redis.ResponseError as error:
                if name is None or str(error).startswith(("DENIED", "BUSY")):  # these are replies to any command
                    raise
            # ACLs, proxies and hosted servers each refuse the name in other words. Any other cause fails again here.
            connection = Connection(self._build(None), self._waits.reply, self.location)
            self._name = None
            return connection

    def close(self) -> None:
        """Close idle connections now, and borrowed ones when they are released."""
        for connection in self._pool.clear():
            connection.close()

    close_idle = close

    def translate_error(self, error: redis.RedisError) -> StoreError:
        if isinstance(error, redis.exceptions.ReadOnlyError | redis.exceptions.MovedError):
            self.close()  # the primary has changed, and only a new connection can reach it
        elif isinstance(error, redis.TimeoutError):
            self.close()  # the idle connections have probably gone silent too
        redact(error)
        return translate(error, self.location)

    def acquire(self) -> tuple[Connection, int]:
        """Return a connection and the pool generation to pass to `release`."""
        while True:
            idle, _, generation = self._pool.acquire(None)
            try:
                if idle is None:
                    return self.connect(), generation
                if idle.is_healthy:  # otherwise the server has closed it
                    if not idle.deadline.stale or idle.responds():
                        return idle, generation
                    self.close()  # the other idle connections have probably gone silent too
            except BaseException:
                self._pool.discard()
                raise
            idle.close()
            self._pool.discard()

    def release(self, connection: Connection, generation: int) -> None:
        """Return a connection to the pool, unless it is closed."""
        if connection.closed or not self._pool.release(connection, None, generation):
            connection.close()
            self._pool.discard()

    def _build(self, name: str | None) -> AbstractConnection:
        address, timeouts = self._address, self._waits
        settings: dict[str, Any] = {
            "db": address.db,
            "username": address.username,
            "password": address.current_password(),
            "socket_timeout": timeouts.connect,  # for the initial exchanges, such as the TLS handshake
            "socket_connect_timeout": timeouts.connect,
            "retry": Retry(NoBackoff(), 0),  # a caller that sent a claim must learn that the reply was lost
            "protocol": 2,
            "client_name": name,
        }
        if address.path:
            settings.pop("socket_connect_timeout")
            return redis.UnixDomainSocketConnection(path=address.path, **settings)  # type: ignore[no-untyped-call, abstract]
        settings |= {"socket_keepalive": True, "socket_keepalive_options": _keepalive()}
        kind: type[AbstractConnection] = redis.Connection
        if address.tls is not None:
            kind = redis.SSLConnection
            settings |= _tls(address.tls)
        host, port = self._primary() if address.sentinel else address.hosts[0]
        return kind(host=host, port=port, **settings)  # type: ignore[call-arg]  # both classes take a host and a port

    def _primary(self) -> tuple[str, int]:
        """Ask the Sentinels for the address of the current primary."""
        address, timeouts = self._address, self._waits
        assert address.sentinel is not None
        settings = {
            "username": address.sentinel.username,
            "password": address.sentinel.password,
            "socket_timeout": timeouts.connect,
            "socket_connect_timeout": timeouts.connect,
            "protocol": 2,
            "retry": Retry(NoBackoff(), 0),
        }
        if address.tls is not None:
            settings |= {"ssl": True, **_tls(address.tls)}
        sentinels = Sentinel(address.hosts, sentinel_kwargs=settings)
        try:
            host, port = sentinels.discover_master(address.sentinel.service)
            return str(host), int(port)
        finally:
            for client in sentinels.sentinels:
                client.close()


class PooledConnection:
    """Context manager for a borrowed connection. A connection that may have an unread reply is closed, not reused.

    This is a class because `contextmanager` would double the cost of borrowing.
    """

    __slots__ = ("_connection", "_connections", "_generation")

    def __init__(self, connections: Connections) -> None:
        self._connections = connections

    def __enter__(self) -> Connection:
        self._connection, self._generation = self._connections.acquire()
        return self._connection

    def __exit__(self, _: object, error: BaseException | None, __: object) -> None:
        connections, connection = self._connections, self._connection
        if error is None:
            connections.release(connection, self._generation)
            return
        translated = connections.translate_error(error) if isinstance(error, redis.RedisError) else None
        if not isinstance(error, redis.ResponseError):
            connection.close()  # a late reply would be read by the next caller
        connections.release(connection, self._generation)
        if translated is not None:
            raise translated from error


def _tls(given: Mapping[str, str | bool]) -> dict[str, str | bool]:
    """Return the URL's TLS settings with both checks spelled out, since the driver's defaults differ by version.

    redis-py 5 does not check the host name by default, and 6.0 fails if that check is on while certificates are not verified.
    """
    settings = {"ssl_cert_reqs": "required", "ssl_check_hostname": True, **given}
    if settings["ssl_cert_reqs"] == "none":
        settings["ssl_check_hostname"] = False
    return settings


@cache
def _keepalive() -> dict[int, int]:
    """Return the TCP options that this platform supports, keyed by option number."""
    supported = {}
    with socket.socket() as trial:  # Python may know an option that the system refuses
        for name, value in _TCP_OPTIONS.items():
            with suppress(AttributeError, OSError):
                trial.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
                supported[getattr(socket, name)] = value
    return supported
