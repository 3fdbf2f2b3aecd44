"""Serves the API by itself, for `rota api`."""

from __future__ import annotations

import hashlib
import hmac
import socket

import uvicorn
from starlette.requests import Request
from starlette.types import ASGIApp

from rota._utils.os_signals import Stop
from rota.errors import ConfigError
from rota.http.access import Authorize, Grant

_SHUTDOWN_TIMEOUT = 5
"""Seconds that open requests get to finish."""


def bearer(token: str) -> Authorize:
    """Return an `authorize` that grants everything to the holder of this token."""
    expected = hashlib.sha256(token.encode()).digest()
    grant = Grant("token")

    async def authorize(request: Request) -> Grant | None:
        scheme, _, given = request.headers.get("authorization", "").partition(" ")
        is_right = hmac.compare_digest(hashlib.sha256(given.strip().encode("latin-1")).digest(), expected)
        return grant if is_right and scheme.lower() == "bearer" else None

    return authorize


def listen(host: str, port: int) -> socket.socket:
    try:
        listener = socket.create_server((host, port), family=socket.AF_INET6 if ":" in host else socket.AF_INET, backlog=2048)
    except (OSError, TypeError) as error:
        raise ConfigError(f"cannot listen on {host} port {port}: {error}; choose another --host or --port") from None
    # Connections inherit it. asyncio sets it only if the socket was created with the protocol's number.
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return listener


def serve(api: ASGIApp, listener: socket.socket, prefix: str, stop: Stop) -> None:
    """Serve until SIGINT or SIGTERM. There is no access log, because signed links are in the URLs."""
    config = uvicorn.Config(
        api,
        root_path=prefix,
        log_config=None,
        access_log=False,
        server_header=False,
        timeout_graceful_shutdown=_SHUTDOWN_TIMEOUT,
    )

    class Server(uvicorn.Server):
        async def on_tick(self, counter: int) -> bool:
            """The signal may have come before uvicorn took it over."""
            return await super().on_tick(counter) or stop.is_requested

    Server(config).run([listener])
