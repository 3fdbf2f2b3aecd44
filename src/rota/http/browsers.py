"""Keeps other sites and cookies from changing anything."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from urllib.parse import urlsplit

from starlette.requests import Request
from starlette.types import Scope

from rota.errors import ConfigError
from rota.http.problems import HttpError

HEADERS = {"Cache-Control": "no-store", "X-Content-Type-Options": "nosniff", "Referrer-Policy": "same-origin"}
COOKIE_REFUSAL = (
    "a change that comes with a cookie is authorized without it, and without what middleware has stored in the request: send "
    "no cookies, or a token that authorize checks itself"
)
_KEPT = (
    *("type", "asgi", "http_version", "method", "scheme", "path", "raw_path", "query_string", "root_path", "client", "server"),
    *("extensions", "app", "app_root_path", "router", "path_params"),
)
"""What the server and the routers put into a request's scope."""


def checked_origins(given: Iterable[str]) -> list[str]:
    if isinstance(given, str):
        raise ConfigError(f"origins={given!r}: pass a list")
    origins = [str(each).lower().removesuffix("/") for each in given]
    for origin in origins:
        parts = urlsplit(origin)
        if parts.scheme not in ("http", "https") or origin != f"{parts.scheme}://{parts.netloc}" or "*" in origin:
            raise ConfigError(f"origin {origin!r}: write a scheme and a host, such as 'https://shop.example.com'")
    return origins


def check_origin(request: Request, origins: Collection[str]) -> None:
    """Refuse a request that a page of an unnamed origin has sent. Clients other than browsers send no origin."""
    origin = request.headers.get("origin", "").lower()
    site = request.headers.get("sec-fetch-site")
    if origin in origins or site == "same-origin":
        return
    # Browsers omit Sec-Fetch-Site on plain HTTP.
    if site is None and (not origin or origin.partition("://")[2] == request.headers.get("host", "").lower()):
        return
    raise HttpError(403, "the request comes from a page of another origin: name it in origins, or with --origin")


def without_cookies(request: Request) -> Scope:
    """Return the request's scope without its cookies, and without all that middleware has stored: that may come from them."""
    scope = {name: value for name, value in request.scope.items() if name in _KEPT}
    scope["headers"] = [(name, value) for name, value in request.headers.raw if name != b"cookie"]
    scope |= {"session": {}, "wsgi_environ": {}, "state": {}, "user": None, "auth": None}
    return scope
