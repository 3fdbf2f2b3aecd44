"""The Redis connection pool. Connections are opened on demand and checked before reuse."""

from __future__ import annotations

import socket
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import cache
from typing import Any, TypeVar

import redis
from msgspec import Struct
from redis.backoff import NoBackoff
from redis.connection import AbstractConnection
from redis.retry import Retry
from redis.sentinel import Sentinel

from rota._utils.clock import monotonic
from rota.errors import StoreError, StoreUnavailable
from rota.stores.redis.cluster import Cluster
from rota.stores.redis.connection import Connection
from rota.stores.redis.errors import error_code, is_name_mismatch, is_read_only, redact, translate
from rota.stores.redis.url import Address, Node
from rota.stores.shared.errors import ErrorTranslator, unrecognized
from rota.stores.shared.lifecycle import at_exit
from rota.stores.shared.pool import ConnectionPool

T = TypeVar("T")

_REDIRECTS = ("MOVED", "ASK", "TRYAGAIN")
"""The errors with which a cluster node rejects a command, before running it, because its slot has moved or is moving."""
_MIN_REDIRECT_DELAY, _MAX_REDIRECT_DELAY = 0.005, 0.2

_TCP_OPTIONS = {"TCP_KEEPIDLE": 30, "TCP_KEEPINTVL": 10, "TCP_KEEPCNT": 3, "TCP_USER_TIMEOUT": 30_000}
"""TCP options that detect a network that silently drops packets in 30 to 60 seconds instead of hours."""


class Timeouts(Struct, frozen=True):
    """Timeouts in seconds for connecting and for a reply."""

    connect: float
    reply: float


class Connections:
    """Pools connections and reuses the most recent first. Translates driver errors into Rota errors."""

    def __init__(self, address: Address, timeouts: Timeouts, max_size: int, cluster: Cluster | None = None) -> None:
        self.cluster = cluster
        self._address = address
        self._timeouts = timeouts
        self._max_size = max_size
        self._name: str | None = "rota"
        """The name in `CLIENT LIST`; `None` once the server has refused `CLIENT SETNAME`."""
        self._certified_as: dict[Node | None, str] = {}
        """The host name to verify, for each node whose certificate covers a host of the URL but not the node's own address."""
        self.location = address.location
        self.errors: ErrorTranslator[redis.RedisError] = ErrorTranslator(redis.RedisError, self.translate_error)
        """Translates errors on connections that are not borrowed from the pool."""
        self._pool = ConnectionPool[None, Connection]([None], max_size, f"connections to Redis at {self.location}")
        at_exit(self)

    def clone(self) -> Connections:
        return Connections(self._address, self._timeouts, self._max_size, self.cluster)

    def borrow(self) -> PooledConnection:
        """Borrow a connection for one exchange: `with connections.borrow() as connection`. Translates driver errors."""
        return PooledConnection(self)

    def call(self, exchange: Callable[[Connection], T]) -> T:
        """Run an exchange on a borrowed connection.

        If the server has become a read-only replica, the exchange is repeated once on a new connection: after a failover, a
        pooled connection may still lead to the former primary.

        On a cluster, the exchange is repeated while the store's slot moves, up to the reply timeout. After an `ASK` redirect,
        this method waits for the move to end, and does not send the exchange to the target node. A script declares only the
        base key, so the target node would run the script although only some of the store's keys have arrived there.
        """
        deadline = None
        delay = _MIN_REDIRECT_DELAY
        reconnected = False
        while True:
            try:
                with PooledConnection(self) as connection:
                    return exchange(connection)
            except StoreUnavailable as error:
                if not reconnected and is_read_only(error.__cause__):
                    reconnected = True
                    continue
                if self.cluster is None or error_code(error.__cause__) not in _REDIRECTS:
                    raise
                deadline = deadline or monotonic() + self._timeouts.reply
                if monotonic() + delay > deadline:
                    raise
            time.sleep(delay)
            delay = min(2 * delay, _MAX_REDIRECT_DELAY)

    def connect(self) -> Connection:
        """Open a new connection outside the pool. The caller must close it."""
        with ErrorTranslator(redis.RedisError, self._translate_connect_error):
            if self.cluster is not None:
                return self.cluster.connect(self._open)
            if self._address.path:
                return self._open(None)
            return self._open(self._primary() if self._address.sentinel else self._address.hosts[0])

    def close(self) -> None:
        """Close idle connections now, and borrowed ones when they are released."""
        for connection in self._pool.clear():
            connection.close()

    close_idle = close

    def close_unused(self, seconds: float) -> None:
        for connection in self._pool.take_unused(seconds):
            connection.close()

    def translate_error(self, error: redis.RedisError) -> StoreError:
        if error_code(error) in ("MOVED", "CLUSTERDOWN") or is_read_only(error):
            self.close()  # another node may be the primary now, and only a new connection can reach it
        elif isinstance(error, redis.TimeoutError):
            self.close()  # the idle connections have probably gone silent too
        redact(error)
        return translate(error, self.location, self.cluster is not None)

    def _translate_connect_error(self, error: redis.RedisError) -> StoreError:
        """Translate an error from connecting. An unrecognized error counts as an outage, since no request can be at fault."""
        translated = self.translate_error(error)
        return unrecognized(StoreUnavailable(str(translated))) if translated._unrecognized else translated

    def acquire(self) -> tuple[Connection, int]:
        """Return a connection and the pool generation to pass to `release`."""
        while True:
            idle, _, generation = self._pool.acquire(None)
            try:
                if idle is None:
                    return self.connect(), generation
                if idle.is_healthy:  # otherwise the server has closed it
                    needs_ping = idle.deadline.stale  # the connection has been idle for a long time
                    if not needs_ping or idle.responds():
                        return idle, generation
                    self.close()  # the ping failed, and the other idle connections have probably gone silent too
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

    def _open(self, node: Node | None) -> Connection:
        """Connect to this node, or to the Unix socket if `node` is `None`.

        A node that a cluster has announced may show the TLS certificate of a host in the URL instead of its own. This method
        therefore tries several host names, until the certificate covers one of them.
        """
        # In order: the host name that worked before, the node's own address (`None`), and the hosts of the URL.
        host_names = [self._certified_as.get(node), None]
        if self.cluster is not None and node not in self._address.hosts:
            host_names += [host for host, _ in self._address.hosts]
        mismatches = []
        for host_name in dict.fromkeys(host_names):
            try:
                connection = self._open_as(node, certified_as=host_name)
            except redis.ConnectionError as error:
                if not is_name_mismatch(error):
                    raise
                mismatches.append(error)
            else:
                if host_name is not None:
                    self._certified_as[node] = host_name
                return connection
        raise mismatches[0]

    def _open_as(self, node: Node | None, certified_as: str | None) -> Connection:
        """Connect and set the client name. If the server refuses the client name, connect without it, now and in future.

        `certified_as` is the host name that the TLS certificate must cover, or `None` for the node's own address.
        """
        client_name = self._name
        try:
            return Connection(self._build(node, client_name, certified_as), self._timeouts.reply, self.location)
        except redis.ResponseError as error:
            # A server that replies DENIED or BUSY does so to any command, so the client name is not the cause.
            if client_name is None or str(error).startswith(("DENIED", "BUSY")):
                raise
        # ACLs, proxies and hosted servers word their refusal of `CLIENT SETNAME` differently, so any error may be one. An error
        # with another cause is raised again by this second try.
        client_name = None
        connection = Connection(self._build(node, client_name, certified_as), self._timeouts.reply, self.location)
        self._name = None
        return connection

    def _build(self, node: Node | None, name: str | None, certified_as: str | None) -> AbstractConnection:
        address, timeouts = self._address, self._timeouts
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
        if hasattr(redis, "DriverInfo"):  # redis-py 7.2 and newer would search the installed packages for each connection
            settings["driver_info"] = redis.DriverInfo(lib_version=redis.__version__)
        if node is None:
            settings.pop("socket_connect_timeout")
            return redis.UnixDomainSocketConnection(path=address.path, **settings)  # type: ignore[no-untyped-call, abstract]
        settings |= {"socket_keepalive": True, "socket_keepalive_options": _keepalive()}
        settings["host"], settings["port"] = node
        if address.tls is None:
            return redis.Connection(**settings)  # type: ignore[no-untyped-call]
        settings |= _tls(address.tls)
        connection = _TlsConnection(**settings)
        connection.certified_as = certified_as
        return connection

    def _primary(self) -> Node:
        """Ask the Sentinels for the address of the current primary."""
        address, timeouts = self._address, self._timeouts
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


class _TcpConnection(redis.Connection):
    """The part of `_TlsConnection` that runs before the TLS handshake. Connections without TLS do not use this class."""

    certified_as: str | None = None
    """The host name that the certificate must cover, if that is not `host`."""

    def _connect(self) -> socket.socket:
        """Open the socket to the real host, and then replace `host` by the name to verify.

        In `_TlsConnection`, the driver's `SSLConnection._connect` calls this method and then checks the certificate against
        `host`.
        """
        connected: socket.socket = super()._connect()  # type: ignore[no-untyped-call]
        self.host: str = self.certified_as or self.host
        return connected


class _TlsConnection(redis.SSLConnection, _TcpConnection):
    """A TLS connection that can verify a name other than its host. The driver has no setting for that."""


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
    """Return the URL's TLS settings, with explicit values for the certificate check and the host name check.

    The driver's defaults differ by version. redis-py 5 does not check the host name by default, and 6.0 fails if that check is
    on while certificates are not verified.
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
