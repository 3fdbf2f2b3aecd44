"""The HTTP server for liveness and readiness probes. It reports from memory and never calls the store."""

from __future__ import annotations

import socket
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer
from typing import Self

from rota._utils.fork import in_child
from rota._utils.health import Health
from rota.errors import ConfigError


class ProbeServer(ThreadingTCPServer):
    """Serves `/livez` and `/readyz` within a `with` block. An empty `host` means every interface, IPv4 and IPv6.

    Raises `ConfigError` if it cannot listen.
    """

    daemon_threads = True
    allow_reuse_address = sys.platform != "win32"  # there it would let two processes share the port
    request_queue_size = 64

    def __init__(self, host: str, port: int) -> None:
        self.health: Callable[[], Health] = lambda: Health(live=True, problem="the app is loading")
        """Returns the current state. Called from the server's threads."""
        host = host.strip().removeprefix("[").removesuffix("]")
        self._dual_stack = not host and socket.has_dualstack_ipv6()
        self.address_family = socket.AF_INET6 if self._dual_stack or ":" in host else socket.AF_INET
        try:
            super().__init__((host, port), _Handler)
        except (OSError, TypeError) as error:  # TypeError: the host name cannot be encoded
            raise ConfigError(
                f"cannot serve health probes on {host or '*'}:{port}: {error}; choose another --health-port or --health-host"
            ) from error
        in_child(self._close_in_fork)

    def __enter__(self) -> Self:
        threading.Thread(target=self.serve_forever, args=(0.2,), name="rota-probes", daemon=True).start()
        return self

    def __exit__(self, *_exception: object) -> None:
        self.shutdown()
        self.server_close()

    def server_bind(self) -> None:
        if self._dual_stack:
            self.socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
        super().server_bind()

    def _close_in_fork(self) -> None:
        """Keep a process that a task forked from holding the port after the worker has exited."""
        self.socket.close()


class _Handler(BaseHTTPRequestHandler):
    server: ProbeServer
    timeout = 5.0

    def handle(self) -> None:
        with suppress(OSError):  # the client hung up
            super().handle()

    def do_GET(self) -> None:
        status, text = self._response(self.path.partition("?")[0].rstrip("/"))
        body = f"{text}\n".encode()
        self.send_response(status)
        self.send_header("Content-Type", "text/plain; charset=utf-8")
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Cache-Control", "no-store")
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def do_HEAD(self) -> None:
        self.do_GET()

    def version_string(self) -> str:
        return "rota"

    def log_message(self, format: str, *args: object) -> None:
        """Log nothing: probes arrive every few seconds."""

    def _response(self, path: str) -> tuple[HTTPStatus, str]:
        if path not in ("/livez", "/readyz"):
            return HTTPStatus.NOT_FOUND, "not found: use /livez or /readyz"
        health = self.server.health()
        if health.problem is None or (path == "/livez" and health.live):
            return HTTPStatus.OK, "ok"
        return HTTPStatus.SERVICE_UNAVAILABLE, health.problem
