"""Serves a dashboard by itself, for `rota dashboard`."""

from __future__ import annotations

import logging
import re
import socket
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from threading import Thread
from typing import Any
from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

from waitress import wasyncore
from waitress.server import create_server
from werkzeug.wrappers import Response

from rota.dashboard.security import MAX_FORM_SIZE
from rota.errors import ConfigError

_THREADS_PER_STORE = 6


def standalone(dashboard: WSGIApplication, prefix: str = "") -> WSGIApplication:
    """Add `/healthz`, and accept every path with or without a prefix. Raises `ConfigError` for an invalid prefix.

    The health URL needs no login and reads no store: during an outage the dashboard is needed to report it.
    """
    root = f"/{prefix.strip('/')}".rstrip("/")
    if not re.fullmatch(r"(/[\w.~-]+)*", root, re.ASCII):
        raise ConfigError(f"--prefix {prefix!r}: pass a path such as /rota")

    def application(environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        path = environ.get("PATH_INFO", "")
        if root and f"{path}/".startswith(f"{root}/"):
            environ["SCRIPT_NAME"], environ["PATH_INFO"] = root, path.removeprefix(root)
        if environ.get("PATH_INFO") == "/healthz":
            return Response("ok\n", headers={"Cache-Control": "no-store"})(environ, start_response)
        return dashboard(environ, start_response)

    return application


@contextmanager
def serving(dashboard: WSGIApplication, host: str = "127.0.0.1", port: int = 0, *, stores: int = 1) -> Iterator[str]:
    """Serve the dashboard in background threads, and yield its URL. Raises `ConfigError` if the address is unavailable."""
    try:
        listener = socket.create_server((host, port), family=socket.AF_INET6 if ":" in host else socket.AF_INET)
    except (OSError, TypeError) as error:
        raise ConfigError(f"cannot listen on {host} port {port}: {error}; choose another --host or --port") from None
    # A browser loads a page's files in parallel, and waitress would warn about each request that has to wait.
    logging.getLogger("waitress.queue").setLevel(logging.ERROR)
    channels: dict[int, Any] = {}
    server: Any = create_server(
        dashboard,
        map=channels,
        sockets=[listener],
        threads=_THREADS_PER_STORE * stores,
        ident="rota",
        clear_untrusted_proxy_headers=False,
        max_request_body_size=2 * MAX_FORM_SIZE,  # up to this size, the dashboard explains the refusal
    )
    thread = Thread(target=server.run, name="rota-dashboard", daemon=True)
    thread.start()
    try:
        name = {"0.0.0.0": "127.0.0.1", "::": "::1", "": "127.0.0.1"}.get(host, host)  # noqa: S104
        yield f"http://{f'[{name}]' if ':' in name else name}:{listener.getsockname()[1]}/"
    finally:
        server.task_dispatcher.shutdown()
        server.trigger.pull_trigger(lambda: wasyncore.close_all(channels))
        thread.join(5)
