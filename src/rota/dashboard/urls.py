"""Builds links. All are relative, so they work under any prefix, including one that a proxy strips."""

from __future__ import annotations

from urllib.parse import quote, urlencode

from werkzeug.wrappers import Request


def relative_root(request: Request) -> str:
    """Return the dashboard's root, relative to the requested page. It ends with a slash."""
    path = request.environ.get("PATH_INFO", "")
    if not path and request.script_root:  # the prefix itself, without its trailing slash
        return f"./{quote(request.script_root.rpartition('/')[2])}/"
    return "../" * (path.count("/") - 1) or "./"


def store_root(name: str) -> str:
    """Return the root of a named store's pages, below the dashboard's."""
    return f"stores/{name}/"


def store_path(path: str) -> tuple[str, str]:
    """Split a path into the name of a store, if it has one, and the path below that store's root.

    >>> store_path("/stores/orders/jobs"), store_path("/jobs")
    (('orders', '/jobs'), ('', '/jobs'))
    """
    if not path.startswith("/stores/"):
        return "", path
    name, slash, rest = path.removeprefix("/stores/").partition("/")
    return name, slash + rest


def local_url(path: str, /, **query: object) -> str:
    """Return a URL without the dashboard's root. Parameters that are `None` or empty are omitted.

    >>> local_url("jobs", queue="a&b", task=None)
    'jobs?queue=a%26b'
    """
    encoded = urlencode({name: value for name, value in query.items() if value not in (None, "")}, doseq=True)
    return f"{path}?{encoded}" if encoded else path
