"""The standard library's client for SMTP, with what that lacks: a limit on how long each step takes.

Its time-outs begin anew with each byte, so a server that sends one now and then holds it for ever; here a step has a deadline,
and so has the whole.
"""

from __future__ import annotations

import smtplib
import socket
import ssl
import time
from collections.abc import Sequence
from functools import cache
from typing import TYPE_CHECKING, Any

from rota.mail.replies import Replies, without

if TYPE_CHECKING:
    from rota.mail.places import Server

_CHUNK = 16_384
"""Bytes of a letter for which the server has the time of a step."""


class TimedSMTP(smtplib.SMTP):
    """A client of one server, which has `step` seconds for one answer, and `whole` seconds for all until the next `_begin`.

    Raises `TimeoutError` where they are over, and what smtplib raises.
    """

    def __init__(self, server: Server, step: float, whole: float) -> None:
        super().__init__(local_hostname="", timeout=step)  # its own way to a name asks the network, without a limit
        self.server = server
        self._step = step
        self._secrets: tuple[str, ...] = ()
        """What is not to be seen in replies."""
        self._doing = "the connection"
        """The step that is under way, for errors."""
        self._begin(whole)

    def _begin(self, whole: float) -> None:
        self._whole_ends = time.monotonic() + whole

    def _left_of_whole(self) -> float:
        return self._whole_ends - time.monotonic()

    def allow(self, until: float) -> None:
        """Give the socket the time until then, by `time.monotonic`, and no longer than the whole has left."""
        left = min(until, self._whole_ends) - time.monotonic()
        if left <= 0:
            raise TimeoutError
        assert self.sock is not None
        self.sock.settimeout(left)

    def _get_socket(self, host: str, port: int, timeout: float) -> socket.socket:
        made = self._reach(socket.getaddrinfo(host, port, type=socket.SOCK_STREAM))
        made.settimeout(max(0.001, min(self._step, self._left_of_whole())))
        made.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self.server.tls == "tls":
            self._doing = "TLS"
            try:
                made = tls_context(self.server.cafile).wrap_socket(made, server_hostname=self.server.host)
            except BaseException:
                made.close()
                raise
        self._doing = "the greeting"
        return made

    def _reach(self, addresses: Sequence[tuple[Any, ...]]) -> socket.socket:
        """The first of a server's addresses that answers; all of them together have the time of one step."""
        until = time.monotonic() + min(self._step, self._left_of_whole())
        failed: OSError = TimeoutError()
        for place, (family, kind, protocol, _, address) in enumerate(addresses):
            made = socket.socket(family, kind, protocol)
            made.settimeout(max(0.001, (until - time.monotonic()) / (len(addresses) - place)))
            try:
                made.connect(address)
                return made
            except OSError as error:
                made.close()
                failed = error
        raise failed

    def getreply(self) -> tuple[int, bytes]:
        if self.file is None:
            self.file = Replies(self)
        self.file.begin(time.monotonic() + self._step)
        code, text = super().getreply()
        return code, without(self._secrets, text)

    def send(self, s: object) -> None:
        """As the base has it, a piece at a time, each of which has the time of a step."""
        text = s if isinstance(s, bytes) else str(s).encode(self.command_encoding)
        if self.sock is None:
            raise smtplib.SMTPServerDisconnected("it is closed")
        for start in range(0, len(text), _CHUNK):
            self.allow(time.monotonic() + self._step)
            self.sock.sendall(text[start : start + _CHUNK])


@cache
def tls_context(cafile: str | None) -> ssl.SSLContext:
    """Trusts who the system trusts, or the file's certificates alone, and wants the name to be right."""
    return ssl.create_default_context(cafile=cafile)
