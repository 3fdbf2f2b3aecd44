"""Closes Django's connections in the worker's main process, where Celery's handlers for tasks do not."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from rota._utils.modules import imported_module


@contextmanager
def renewed() -> Iterator[None]:
    """Give the block new connections and close them afterwards, as for a task."""
    _close()
    try:
        yield
    finally:
        _close()


def close_before_fork() -> None:
    """Close the connection pools too. A fork would share their connections, or close them for this process as well."""
    _close()
    for connection in _connections():
        if getattr(connection, "pool", None) is not None and hasattr(connection, "close_pool"):
            connection.close_pool()


def _close() -> None:
    for connection in _connections():
        with suppress(sys.modules["django.db"].Error):  # it is broken already
            connection.close()


def _connections() -> list[Any]:
    """Return this thread's connections."""
    db = imported_module("django.db", "connections")
    if db is None or not sys.modules["django.conf"].settings.configured:
        return []
    return list(db.connections.all(initialized_only=True))
