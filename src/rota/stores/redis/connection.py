"""A Redis connection that sends encoded commands and reads replies in order. All driver I/O goes through it."""

from __future__ import annotations

import select
from collections import deque
from typing import Any

import redis
from redis.connection import AbstractConnection

from rota._introspection.private_parts import missing
from rota.stores.redis.url import Node
from rota.stores.shared.deadline import Deadline

MESSAGES = (b"message", b"smessage")
"""The kinds of pub/sub reply that carry a published message."""
_PING = b"*1\r\n$4\r\nPING\r\n"


class Connection:
    """An open connection, owned by one thread at a time. Raises the driver's errors."""

    def __init__(self, connection: AbstractConnection, reply_timeout: float, location: str) -> None:
        """Connect, then wait up to `reply_timeout` seconds for each reply."""
        self._connection = connection
        self.deadline = Deadline(reply_timeout, f"Redis at {location}", redis.TimeoutError)
        self._awaited = 0
        """The number of commands whose replies are unread, not counting a ping."""
        self._pinged = False
        """Whether the reply to a ping is still unread. That reply precedes the replies to any other commands."""
        self._messages: deque[object] = deque()
        """Published messages that arrived before the reply to a ping."""
        self._is_drained = False
        """Whether the driver's buffers are known to be empty."""
        try:
            connection.connect()  # type: ignore[no-untyped-call]
            _check_driver(connection)
            self._set_timeout(reply_timeout)
        except BaseException:
            self.close()
            raise
        self._poll = select.poll() if hasattr(select, "poll") else None  # not available on Windows
        if self._poll is not None:
            self._poll.register(self.socket, select.POLLIN)

    def send(self, payload: bytes) -> None:
        """Send a command without waiting for its reply."""
        self._write(payload)
        self._awaited += 1

    def read(self) -> object:
        """Return the oldest unread reply or published message. Raises for an error reply.

        The value is bytes, an integer, `None` or a list of these. The reply to a ping is never returned.
        """
        while self._pinged and not self._messages:
            self._read_pong()
        if self._messages:
            return self._messages.popleft()
        try:
            reply = self._read()
        except redis.ResponseError:
            self._replied()
            raise
        if not _is_message(reply):
            self._replied()
        return reply

    def request(self, payload: bytes, extra_timeout: float = 0.0) -> object:
        """Send a command and return its reply, allowing `extra_timeout` more seconds. No other reply may be pending."""
        self.send(payload)
        if not extra_timeout:
            return self.read()
        self._set_timeout(self.deadline.timeout + extra_timeout)
        reply = self.read()
        self._set_timeout(self.deadline.timeout)
        return reply

    def keep_alive(self) -> float:
        """Ping an idle connection, and raise if a reply is overdue. Return the seconds until the next call is due.

        This is for callers that poll the socket. A blocking `read` has the same timeout.
        """
        if not (self._awaited or self._pinged):
            if (wait := self.deadline.ping_in) > 0:
                return wait
            self._ping()
        try:
            # The lambda returns whether the server has replied: either a reply can be read, or nothing is pending any more
            # because `ready` has just consumed the reply to the ping.
            return self.deadline.check(lambda: self.ready or not (self._awaited or self._pinged), self._pending_request)
        except redis.TimeoutError:
            self.close()
            raise

    def responds(self) -> bool:
        """Ping an idle connection, and return whether it replies promptly. If not, the caller must close it."""
        try:
            self._set_timeout(self.deadline.interval)
            self._ping()
            self._read_pong()
            self._set_timeout(self.deadline.timeout)
        except redis.RedisError:
            return False
        return True

    @property
    def ready(self) -> bool:
        """Whether a reply can be read without blocking. Raises if the connection is lost."""
        self._check_open()
        # If the driver has buffered nothing, polling the socket is enough. The driver's `can_read` costs five times more.
        if self._is_drained and self._poll is not None and not self._poll.poll(0):
            return bool(self._messages)
        self._is_drained = False
        while not self._messages and self._connection.can_read(timeout=0):
            if not self._pinged:
                return True
            self._read_pong()
        self._is_drained = not self._messages
        return bool(self._messages)

    @property
    def is_healthy(self) -> bool:
        """Whether the connection is still open and has no unexpected data to read."""
        try:
            if self._poll is None:
                return not self.ready
            return not (self.closed or self._poll.poll(0))
        except redis.RedisError:
            return False

    @property
    def closed(self) -> bool:
        """Whether the connection was closed, by this side or after a truncated reply."""
        return self._connection._sock is None

    @property
    def socket(self) -> int:
        """The socket's file descriptor, for polling."""
        self._check_open()
        sock = self._connection._sock
        return -1 if sock is None else int(sock.fileno())

    @property
    def node(self) -> Node:
        """The address that a TCP connection was opened to."""
        assert isinstance(self._connection, redis.Connection)
        return self._connection.host, self._connection.port

    def close(self) -> None:
        self._connection.disconnect()  # type: ignore[no-untyped-call]
        # The driver's connection is a reference cycle, so its 64 kB read buffer would stay until a full garbage collection.
        parser: Any = getattr(self._connection, "_parser", None)
        if isinstance(getattr(parser, "_buffer", None), bytearray):
            parser._buffer = bytearray()

    @property
    def _pending_request(self) -> str:
        return "a worker request" if self._awaited else "a ping"

    def _ping(self) -> None:
        self._write(_PING)
        self._pinged = True

    def _read_pong(self) -> None:
        """Read the reply to the ping, or a message that precedes it."""
        try:
            reply = self._read()
        except redis.ResponseError:  # a refusal, for example by an ACL, also shows that the connection works
            reply = None
        # A list of three values is not the reply to the ping. It is a published message, or the notice that a cluster node has
        # ended a subscription because the slot moved.
        if isinstance(reply, list) and len(reply) == 3:
            self._messages.append(reply)
        else:
            self._pinged = False
            self.deadline.restart()

    def _replied(self) -> None:
        self._awaited = max(0, self._awaited - 1)  # one payload may hold several commands
        self.deadline.restart()

    def _write(self, payload: bytes) -> None:
        self._check_open()
        try:
            self._connection.send_packed_command([payload])  # type: ignore[no-untyped-call]
        except redis.TimeoutError as error:
            raise self.deadline.expire(f"a request could not be sent within {self._timeout:g} s") from error
        if not (self._awaited or self._pinged):
            self.deadline.restart()

    def _read(self) -> object:
        self._is_drained = False
        try:
            return self._connection.read_response(disable_decoding=True)
        except redis.TimeoutError as error:
            request = "a ping" if self._pinged else "a request"
            raise self.deadline.expire(f"no reply to {request} within {self._timeout:g} s") from error

    def _set_timeout(self, seconds: float) -> None:
        self._timeout = seconds
        self._connection._sock.settimeout(seconds)  # type: ignore[attr-defined]  # set while connected

    def _check_open(self) -> None:
        """Raise if closed. The driver would silently reconnect, losing pending replies and subscriptions."""
        if self._connection._sock is None:
            raise redis.ConnectionError("the connection was closed")


def _check_driver(connection: AbstractConnection) -> None:
    """Raise unless the open connection has its socket in `_sock`. The driver has no public way to poll it."""
    sock = getattr(connection, "_sock", None)
    if not (hasattr(sock, "fileno") and hasattr(sock, "settimeout")):
        raise missing("a socket in Connection._sock", library="redis-py", purpose="wait for replies")


def _is_message(reply: object) -> bool:
    """Return whether this is a published message, which is not the reply to any command."""
    return isinstance(reply, list) and len(reply) == 3 and reply[0] in MESSAGES
