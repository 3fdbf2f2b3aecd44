"""An `smtplib` client with deadlines, and replies that are safe to log and store.

The timeouts of `smtplib` restart with every byte, so a server that trickles data can hold a connection forever. Here each step
has a deadline, and so does the whole delivery.
"""

from __future__ import annotations

import re
import smtplib
import socket
import ssl
from collections.abc import Iterable, Sequence
from functools import cache
from typing import Any

from rota._utils.clock import monotonic
from rota.codec import clean
from rota.mail.transports.url import Server

BUSY = 421
"""Reply code of a server that is busy or shutting down."""
MAX_REPLY_TEXT = 500
"""Maximum characters of a reply that are included in errors."""
_MAX_REPLY_BYTES = 65_536
"""Maximum size of one reply."""

_CHUNK = 16_384
"""Bytes of a message that must be sent within one step timeout."""


class Reply:
    """An SMTP reply. `str` formats it as `550 5.1.1 no such user`."""

    def __init__(self, code: int, text: bytes) -> None:
        self.code = code
        self.kind = code // 100
        self._text = text

    def __str__(self) -> str:
        text = " ".join(self._text.decode("utf-8", "replace").split())
        return clean(f"{self.code} {text}" if self.code > 0 else f"no SMTP reply: {text!r}", MAX_REPLY_TEXT)


class ReplyReader:
    """The file object that `smtplib` reads replies from, with a deadline and a size limit."""

    def __init__(self, client: TimedSMTP) -> None:
        self._client = client
        self.pending = b""
        self._deadline = 0.0
        self._bytes_left = _MAX_REPLY_BYTES

    def begin(self, deadline: float) -> None:
        """Start reading a reply that must arrive by `deadline`."""
        self._deadline = deadline
        self._bytes_left = _MAX_REPLY_BYTES

    def readline(self, limit: int) -> bytes:
        while b"\n" not in self.pending and len(self.pending) < limit:
            self._client.set_deadline(self._deadline)
            assert self._client.sock is not None
            more = self._client.sock.recv(4096)
            self._bytes_left -= len(more)
            if self._bytes_left < 0:
                raise OSError("the server's reply is too long")
            if not more:
                break
            self.pending += more
        end = self.pending.find(b"\n") + 1 or len(self.pending)
        line, self.pending = self.pending[: min(end, limit)], self.pending[min(end, limit) :]
        return line

    def close(self) -> None:
        self.pending = b""


def redact(secrets: Iterable[str], text: bytes) -> bytes:
    """Replace secrets with asterisks. Some servers echo the commands they reject, and replies are stored with jobs.

    >>> redact(["c2VjcmV0"], b"unknown command AUTH PLAIN C2VJCMV0")
    b'unknown command AUTH PLAIN ***'
    """
    for secret in filter(None, secrets):
        text = re.sub(re.escape(secret.encode()), b"***", text, flags=re.IGNORECASE)
    return text


class TimedSMTP(smtplib.SMTP):
    """An SMTP client that allows `step_timeout` seconds per reply, and `total_timeout` from each `_start_deadline`.

    Raises `TimeoutError` when either expires, in addition to the errors of `smtplib`.
    """

    def __init__(self, server: Server, step_timeout: float, total_timeout: float) -> None:
        super().__init__(local_hostname="", timeout=step_timeout)  # the default name comes from a DNS lookup with no timeout
        self.server = server
        self._step_timeout = step_timeout
        self._secrets: tuple[str, ...] = ()
        """Strings to redact from replies."""
        self._phase = "the connection"
        """The current protocol step, for error messages."""
        self._start_deadline(total_timeout)

    def _start_deadline(self, total_timeout: float) -> None:
        self._deadline = monotonic() + total_timeout

    def _time_left(self) -> float:
        return self._deadline - monotonic()

    def set_deadline(self, deadline: float) -> None:
        """Set the socket's timeout to `deadline` (by `monotonic`) or to the overall deadline, whichever is earlier."""
        left = min(deadline, self._deadline) - monotonic()
        if left <= 0:
            raise TimeoutError
        assert self.sock is not None
        self.sock.settimeout(left)

    def _get_socket(self, host: str, port: int, timeout: float) -> socket.socket:
        sock = self._connect_first(socket.getaddrinfo(host, port, type=socket.SOCK_STREAM))
        sock.settimeout(max(0.001, min(self._step_timeout, self._time_left())))
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self.server.tls == "tls":
            self._phase = "TLS"
            try:
                sock = tls_context(self.server.cafile).wrap_socket(sock, server_hostname=self.server.host)
            except BaseException:
                sock.close()
                raise
        self._phase = "the greeting"
        return sock

    def _connect_first(self, addresses: Sequence[tuple[Any, ...]]) -> socket.socket:
        """Connect to the first address that accepts. All addresses share one step timeout."""
        deadline = monotonic() + min(self._step_timeout, self._time_left())
        last_error: OSError = TimeoutError()
        for index, (family, kind, protocol, _, address) in enumerate(addresses):
            sock = socket.socket(family, kind, protocol)
            sock.settimeout(max(0.001, (deadline - monotonic()) / (len(addresses) - index)))
            try:
                sock.connect(address)
                return sock
            except OSError as error:
                sock.close()
                last_error = error
        raise last_error

    def getreply(self) -> tuple[int, bytes]:
        if self.file is None:
            self.file = ReplyReader(self)
        self.file.begin(monotonic() + self._step_timeout)
        code, text = super().getreply()
        return code, redact(self._secrets, text)

    def send(self, s: object) -> None:
        """Send data in chunks, each with its own step timeout."""
        text = s if isinstance(s, bytes) else str(s).encode(self.command_encoding)
        if self.sock is None:
            raise smtplib.SMTPServerDisconnected("the connection is closed")
        for start in range(0, len(text), _CHUNK):
            self.set_deadline(monotonic() + self._step_timeout)
            self.sock.sendall(text[start : start + _CHUNK])


@cache
def tls_context(cafile: str | None) -> ssl.SSLContext:
    """Return a context that verifies the host name, and trusts only `cafile` if given, otherwise the system's CAs."""
    return ssl.create_default_context(cafile=cafile)
