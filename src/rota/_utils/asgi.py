"""Restores the mount point of an ASGI application under a host that does not pass it on."""

from __future__ import annotations

from collections.abc import MutableMapping
from typing import Any
from urllib.parse import unquote

Scope = MutableMapping[str, Any]


def mounted(scope: Scope) -> Scope:
    """Return the scope with the path that the client sent, and with the prefix of the mount as `root_path`.

    Litestar removes the prefix from `path`, adds a slash to its end, and leaves `root_path` as it is.

    >>> scope = mounted({"path": "/jobs/", "raw_path": b"/admin/rota/jobs"})
    >>> scope["root_path"], scope["path"]
    ('/admin/rota', '/admin/rota/jobs')
    """
    if not scope.get("raw_path"):
        return scope
    sent = unquote(scope["raw_path"].partition(b"?")[0].decode("latin-1"))
    root = scope.get("root_path", "")
    route = f"/{scope['path'].strip('/')}".rstrip("/")
    if sent == scope["path"] or not sent.rstrip("/").endswith(route):
        return scope
    prefix = sent.rstrip("/").removesuffix(route)
    rest = sent.removeprefix(prefix)
    prefix = f"/{prefix.strip('/')}".rstrip("/")  # two slashes would begin a link to another host
    prefix = prefix if prefix.startswith(root) else root + prefix
    return {**scope, "root_path": prefix, "path": prefix + rest}
