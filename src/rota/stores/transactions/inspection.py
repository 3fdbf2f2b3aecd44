"""Asks a supported connection, to any database, what its transaction holds."""

from __future__ import annotations

from contextlib import closing
from typing import Any

from rota._utils.modules import imported_module
from rota.errors import ResourceError
from rota.stores.base.dialect import postgres_state
from rota.stores.transactions import ConnectionAdapter, adapter_for
from rota.stores.transactions.adapter import Activity

_HAS_WRITTEN = "select 1 where pg_current_xact_id_if_assigned() is not null"
_IN_FAILED_TRANSACTION = "25P02"
_RESTARTING = ("sqlite", "mysql", "mariadb")
"""The databases that may roll a whole transaction back by themselves, and then go on with a new one."""


class Aborted(ResourceError):
    """A statement has failed, after which a commit only rolls the transaction back."""

    why = (
        "it can only roll back, as after a failed statement whose error was caught: put that statement in a savepoint, such "
        "as `with session.begin_nested():` or Django's `with atomic():`, or let the error propagate"
    )


def is_aborted(error: BaseException) -> bool:
    return isinstance(error, Aborted) or postgres_state(error) == _IN_FAILED_TRANSACTION


async def activity_of(value: object, *, blocking: bool) -> Activity | None:
    """Return what a commit would write, or `None` if that is unknown.

    The result is never `OPEN` on Postgres, because the server reports whether the transaction has written. Raises `Aborted` if
    the transaction has failed. If `blocking`, the coroutine never suspends, so the result for an async connection is `None`.
    """
    return await _inspect(value, _HAS_WRITTEN, blocking)


async def check_not_aborted(value: object, *, blocking: bool) -> None:
    """Raise `Aborted` if the transaction has failed. The query also works on servers that only speak Postgres's protocol."""
    await _inspect(value, "select 1", blocking)


async def _inspect(value: object, query: str, blocking: bool) -> Activity | None:
    """Return the connection's activity, or `None` if it is unknown. Raise `Aborted` if the transaction has failed.

    `query` runs only in an open Postgres transaction. If the query returns a row, the transaction counts as `WRITTEN`.
    """
    try:
        adapter = adapter_for(value)
        session = session_of(adapter.native)
        if session is not None and not session.is_active:
            raise Aborted
        if isinstance(adapter, ConnectionAdapter):
            activity = adapter.activity()
            if activity is Activity.NONE or adapter.system != "postgresql":
                return activity
            found_row = _has_row(adapter.native, query)
        elif blocking:
            return None
        else:
            activity = await adapter.aactivity()
            if activity is Activity.NONE or adapter.system != "postgresql":
                return activity
            found_row = await _ahas_row(adapter.native, query)
    except Exception as error:  # noqa: BLE001  # no connection, a broken one, or one that another branch is using
        if is_aborted(error):
            raise Aborted from None
        return None
    return Activity.WRITTEN if found_row or activity is Activity.WRITTEN else Activity.NONE


async def set_marker(adapter: Any) -> bool:
    """Set a savepoint as a marker on a database of `_RESTARTING`, and return whether one was set.

    If the database rolls the transaction back by itself, the savepoint disappears, and `release_marker` notices that.
    """
    if adapter.system not in _RESTARTING:
        return False
    await _execute(adapter, "savepoint rota_work")
    return True


async def release_marker(adapter: Any) -> bool:
    """Release the savepoint of `set_marker`, and return whether the transaction is still the one in which it was set."""
    native = adapter.native
    # Skip the check while a SQLAlchemy savepoint is open. The release would end that savepoint without SQLAlchemy's knowledge.
    if hasattr(native, "in_nested_transaction") and native.in_nested_transaction():
        return True
    try:
        await _execute(adapter, "release savepoint rota_work")
    except Exception:  # noqa: BLE001  # the error type varies by driver, and any error leaves the transaction in doubt
        return False
    return True


async def _execute(adapter: Any, statement: str) -> None:
    """Run a statement on the adapter's sync or async connection, and ignore the result."""
    if hasattr(adapter, "arun"):  # `isinstance` with a protocol would cost more than the statement
        await _ahas_row(adapter.native, statement)
    else:
        _has_row(adapter.native, statement)


def is_on_sqlite(connection: object) -> bool:
    return adapter_for(connection).system == "sqlite"


def session_of(value: object) -> Any:
    """Return the synchronous SQLAlchemy session that the value is or wraps."""
    if (orm := imported_module("sqlalchemy.orm", "Session")) is None:
        return None
    asynchronous = imported_module("sqlalchemy.ext.asyncio", "AsyncSession")
    if asynchronous is not None and isinstance(value, asynchronous.AsyncSession):
        return value.sync_session
    return value if isinstance(value, orm.Session) else None


def _has_row(connection: Any, query: str) -> bool:
    if session_of(connection) is not None:
        connection = connection.connection()
    if hasattr(connection, "exec_driver_sql"):  # SQLAlchemy
        result = connection.exec_driver_sql(query)
        return bool(result.returns_rows and result.first())
    with closing(connection.cursor()) as cursor:
        cursor.execute(query)
        return cursor.description is not None and cursor.fetchone() is not None


async def _ahas_row(connection: Any, query: str) -> bool:
    if hasattr(connection, "run_sync"):  # SQLAlchemy
        return bool(await connection.run_sync(_has_row, query))
    if hasattr(connection, "fetchval"):  # asyncpg
        return await connection.fetchval(query) is not None
    cursor = await connection.execute(query)
    return await cursor.fetchone() is not None
