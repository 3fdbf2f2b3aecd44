"""Request checks and response headers: the Host header, cross-site requests and the content security policy."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from ipaddress import ip_address
from urllib.parse import urlsplit

from werkzeug.exceptions import BadRequest, Forbidden
from werkzeug.wrappers import Request

from rota.errors import ConfigError

MAX_FORM_SIZE = 10_000_000
"""In bytes as they are sent, where a CJK character takes nine."""

HEADERS = {
    "Content-Security-Policy": (
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; font-src 'self'; connect-src 'self'; "
        "form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
    ),
    "X-Content-Type-Options": "nosniff",
    "X-Frame-Options": "DENY",
    # With `no-referrer`, browsers send `Origin: null`, which would fail the cross-site check.
    "Referrer-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
}


def host_patterns(hosts: Iterable[str]) -> frozenset[str]:
    """Validate `allowed_hosts`."""
    patterns = frozenset(host.lower() for host in strings("allowed_hosts", hosts))
    for pattern in patterns:
        if pattern != "*" and not _is_address(pattern) and ("*" in pattern or _hostname(pattern) != pattern.rstrip(".")):
            raise ConfigError(
                f"allowed host {pattern!r}: write a name without scheme or port, such as 'jobs.example.com', "
                "or '.example.com' for a domain and its subdomains"
            )
    return frozenset(pattern.rstrip(".") for pattern in patterns)


def origins(given: Iterable[str]) -> frozenset[str]:
    """Validate `trusted_origins`."""
    found = frozenset(origin.lower().removesuffix("/") for origin in strings("trusted_origins", given))
    for origin in found:
        if _origin_of(origin) != origin or "*" in origin:
            raise ConfigError(f"trusted origin {origin!r}: write a scheme and a host, such as 'http://jobs.example.com:8080'")
    return found


def strings(name: str, values: Iterable[str]) -> list[str]:
    """Validate an option that takes a list of strings."""
    found = list(values) if isinstance(values, Iterable) and not isinstance(values, str) else None
    if found is None or not all(isinstance(value, str) and value for value in found):
        raise ConfigError(f"{name}={values!r}: pass a list of non-empty strings")
    return found


def check_host(request: Request, allowed: Collection[str]) -> None:
    """Reject host names that are not allowed. This stops DNS rebinding, which needs a name, so addresses pass."""
    for host in _hosts(request):
        name = _hostname(host)
        if "*" in allowed or name == "localhost" or name in allowed or _is_address(name):
            continue
        if not any(pattern.startswith(".") and f".{name}".endswith(pattern) for pattern in allowed):
            raise BadRequest(
                f"The host {name or host!r} is not allowed. If it is this dashboard's name, add it to allowed_hosts, "
                "or pass --allowed-host to rota dashboard."
            )


def check_same_origin(request: Request, trusted: Collection[str]) -> None:
    """Reject a request unless the browser reports that one of the dashboard's own pages sent it."""
    origin = _origin_of(request.headers.get("Origin") or request.headers.get("Referer") or "")
    site = request.headers.get("Sec-Fetch-Site")
    if origin in trusted or site == "same-origin":
        return
    # Browsers omit Sec-Fetch-Site on plain HTTP. Another site cannot set X-Forwarded-Host: that needs a CORS preflight.
    if site is None and origin and origin.partition("://")[2] in _hosts(request):
        return
    raise Forbidden(
        f"Nothing was changed, because the request came from {origin or 'an unknown origin'} and not from this dashboard. "
        "If that is the dashboard's address behind a proxy, add it to trusted_origins, "
        "or pass --trusted-origin to rota dashboard."
    )


def _hosts(request: Request) -> list[str]:
    forwarded = request.headers.get("X-Forwarded-Host", "").split(",")
    own = request.environ.get("HTTP_HOST") or request.environ.get("SERVER_NAME", "")
    return [own.lower(), *(host.strip().lower() for host in forwarded if host.strip())]


def _hostname(host: str) -> str:
    try:
        parts = urlsplit(f"//{host}")
    except ValueError:
        return ""
    return (parts.hostname or "").rstrip(".") if parts.netloc == host and "@" not in host else ""


def _origin_of(url: str) -> str:
    try:
        parts = urlsplit(url.lower())
    except ValueError:
        return ""
    return f"{parts.scheme}://{parts.netloc}" if parts.scheme in ("http", "https") and parts.netloc else ""


def _is_address(name: str) -> bool:
    try:
        ip_address(name)
    except ValueError:
        return False
    return True
