"""Handles Django's database connections around each job, as Django does around each request."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager, nullcontext, suppress
from typing import Any

from asgiref.sync import SyncToAsync, ThreadSensitiveContext, sync_to_async
from django.db import connections

from rota._introspection.private_parts import require
from rota.django import sandbox
from rota.django.job_state import SessionWatcher
from rota.django.transactions import in_transaction


@contextmanager
def recycled_connections() -> Iterator[None]:
    """Check this thread's connections before the block, and release them afterwards. This opens no connection."""
    # A transaction that is already open belongs to the caller of `drain`, such as a `TestCase`.
    callers = []
    with SessionWatcher() as watcher:
        for connection in connections.all(initialized_only=True):
            if in_transaction(connection):
                callers.append(connection)
            elif connection.connection is not None:
                _close_if_obsolete(connection)
                connection.health_check_enabled = True  # it may have been idle for hours; the check runs on first use
                if connection.connection is not None:
                    watcher.watch(connection)
        try:
            yield
        finally:
            for connection in connections.all(initialized_only=True):
                if connection not in callers:
                    _release(connection, watcher)


@asynccontextmanager
async def own_thread(watcher: SessionWatcher) -> AsyncIterator[None]:
    """Give the block its own thread for ORM calls. Otherwise all async jobs would wait for one thread."""
    require(SyncToAsync, "context_to_thread_executor", library="asgiref", purpose="close the connections of an async job")
    async with ThreadSensitiveContext() as context:
        try:
            yield
        finally:
            if context in SyncToAsync.context_to_thread_executor:  # otherwise the block never needed the thread
                await sync_to_async(_close_thread_connections)(watcher)


def _release(connection: Any, watcher: SessionWatcher) -> None:
    connection.queries_log.clear()
    if connection.in_atomic_block:  # the task never left the block, so this object cannot reconnect
        del connections[connection.alias]
        _close(connection, watcher)
    elif connection in watcher.changed:
        _close(connection, watcher)
    else:
        _close_if_obsolete(connection)


def _close(connection: Any, watcher: SessionWatcher) -> None:
    if connection in watcher.changed and connection.connection is not None and getattr(connection, "pool", None):
        _reset_session(connection)  # the pool hands it to another job
    connection.close()


def _reset_session(connection: Any) -> None:
    """Make a pooled Postgres connection as good as new, or else close it, which makes the pool log a warning."""
    session = connection.connection
    try:
        session.rollback()
        session.autocommit = True
        session.execute("reset all; reset role")
        connection._configure_connection(session)
    except Exception:  # noqa: BLE001  # whatever went wrong, the session must not be reused
        session.close()


def _close_if_obsolete(connection: Any) -> None:
    # In a test without a database, pytest-django forbids even this check of a connection that an earlier test left open.
    with suppress(RuntimeError) if sandbox.active() else nullcontext():
        connection.close_if_unusable_or_obsolete()


def _close_thread_connections(watcher: SessionWatcher) -> None:
    """Close connections whatever their age, because their thread ends with the job."""
    for connection in connections.all(initialized_only=True):
        if not connection.in_atomic_block:  # under `async_to_sync`, this is the caller's thread
            _close(connection, watcher)
