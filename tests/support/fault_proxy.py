"""A TCP proxy in front of a test's own server that can silence, delay or cut any one connection."""

from __future__ import annotations

import re
import socket
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Self
from urllib.parse import parse_qsl, quote, urlencode, urlsplit

Address = str | tuple[str, int]
"""The path of a Unix socket, or a host and a port."""

_HOST = "127.0.0.1"
_KEPT = 1 << 20


class Link:
    """One client's connection through the proxy."""

    def __init__(self, client: socket.socket, server: socket.socket, happened: threading.Event) -> None:
        self._happened = happened
        self._ends = (client, server)
        self._open = {"requests": threading.Event(), "replies": threading.Event()}
        self._cut = threading.Event()
        self._delay = 0.0
        self.sent = b""
        """The first megabyte that the client has sent."""
        self.on_request: Callable[[bytes], None] = lambda _data: None
        """Called with the client's data before it is forwarded."""
        self.restore()
        self._threads = [
            threading.Thread(target=self._forward, args=(client, server, "requests"), daemon=True),
            threading.Thread(target=self._forward, args=(server, client, "replies"), daemon=True),
        ]

    def silence(self, *directions: str) -> None:
        """Keep both sockets open and hold back the `requests`, the `replies` or, by default, both."""
        for direction in directions or self._open:
            self._open[direction].clear()

    def delay(self, seconds: float) -> None:
        """Forward all data this much later."""
        self._delay = seconds

    def restore(self) -> None:
        """End the silence or delay, and deliver what was held back."""
        self._delay = 0.0
        self._rejection: tuple[bytes, bool] | None = None
        for gate in self._open.values():
            gate.set()

    def reject(self, reply: bytes, *, cut: bool = False) -> None:
        """Reply to every request in the server's place, as a pooler or a provider's proxy does, until `restore`."""
        self._rejection = reply, cut

    def cut(self) -> None:
        """Disconnect both sides, and discard what was held back."""
        self._happened.set()
        self._disconnect()

    @property
    def closed(self) -> bool:
        """Whether the proxy has noticed the end of the connection. It does not while the link is silent."""
        return self._cut.is_set()

    def _start(self) -> None:
        for thread in self._threads:
            thread.start()

    def _disconnect(self) -> None:
        self._cut.set()
        for end in self._ends:
            with suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
        self.restore()

    def _close(self) -> None:
        self._disconnect()
        for thread in self._threads:
            thread.join()
        for end in self._ends:
            end.close()

    def _forward(self, source: socket.socket, target: socket.socket, direction: str) -> None:
        with suppress(OSError):
            while data := source.recv(1 << 16):
                if direction == "requests":
                    self.sent += data[: _KEPT - len(self.sent)]
                    self.on_request(data)
                    if (rejection := self._rejection) is not None:
                        self._happened.set()
                        source.sendall(rejection[0])
                        if rejection[1]:
                            break
                        continue
                if self._delay or not self._open[direction].is_set():
                    self._happened.set()
                self._cut.wait(self._delay)
                self._open[direction].wait()
                target.sendall(data)
        for gate in self._open.values():
            gate.wait()  # silence also hides a disconnect
        self._disconnect()


class FaultProxy:
    """Listens on a loopback port and forwards to `server`. Use it in a `with` block, which fails if no fault happened."""

    def __init__(self, server: Address, url: Callable[[int], str] = str) -> None:
        self._server = server
        self._listener = socket.create_server((_HOST, 0))
        self._thread = threading.Thread(target=self._accept, daemon=True)
        self._links: list[Link] = []
        self.port: int = self._listener.getsockname()[1]
        self.url = url(self.port)
        self.happened = threading.Event()
        """Set once a connection was cut, or data was held back, delayed or rejected."""
        self.expects_fault = True
        """A test that only forwards or watches connections clears this."""
        self.on_connect: Callable[[Link], None] = lambda _link: None
        """Called with each new link before it forwards anything."""

    @classmethod
    def before(cls, url: str) -> Self:
        """Return a proxy for the store of a test, on a Unix socket. Its `url` leads to the same store."""
        parts = urlsplit(url)
        query = dict(parse_qsl(parts.query))
        if parts.scheme == "unix":
            user = re.sub("[^@]*$", "", parts.netloc)
            return cls(parts.path, lambda port: f"redis://{user}{_HOST}:{port}?{parts.query}")
        path = f"{query.pop('host')}/.s.PGSQL.{query.pop('port', 5432)}"
        rest = urlencode(query | {"sslmode": "disable", "gssencmode": "disable"}, quote_via=quote)
        return cls(path, lambda port: f"postgresql://{parts.username}@{_HOST}:{port}{parts.path}?{rest}")

    @property
    def links(self) -> list[Link]:
        """The open connections, oldest first."""
        return [link for link in self._links if not link.closed]

    def silence(self) -> None:
        """Silence every connection, present and future."""
        self.on_connect = Link.silence
        for link in self.links:
            link.silence()

    def restore(self) -> None:
        self.on_connect = lambda _link: None
        for link in self.links:
            link.restore()

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, error_type: type[BaseException] | None, *_: object) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._thread.join()
        self._listener.close()
        for link in self._links:
            link._close()
        if self.expects_fault and error_type is None:
            assert self.happened.is_set(), "no connection through the proxy met a fault"

    def _accept(self) -> None:
        while True:
            try:
                client, _ = self._listener.accept()
            except OSError:
                return
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            server = socket.socket(socket.AF_UNIX if isinstance(self._server, str) else socket.AF_INET)
            try:
                server.connect(self._server)
            except OSError:
                client.close()
                server.close()
                continue
            link = Link(client, server, self.happened)
            self._links.append(link)
            self.on_connect(link)
            link._start()
