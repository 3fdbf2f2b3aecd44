"""The transfer lock on Postgres: triggers call one function that rejects every write, from any client.

Creating the triggers waits for all transactions that have written to the tables. Later transactions see the lock.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

import psycopg

from rota.errors import StoreError, StoreUnavailable
from rota.model import TransferLock
from rota.stores.postgres.migrate import describe_holders, how_to_terminate
from rota.stores.postgres.optional import run_optional
from rota.stores.postgres.session import Session
from rota.stores.postgres.stalled import idle_timeout_call
from rota.stores.shared import transfer_lock
from rota.stores.shared.transfer_lock import TABLES, check_acquirable, check_held, error_text, sql_literal, to_json
from rota.stores.sql.database import RunQuery

T = TypeVar("T")

_LOCK_TIMEOUT = 5.0
"""Seconds to wait for writing transactions to end. New writers queue behind the wait."""


def current(run: RunQuery, schema: str) -> TransferLock | None:
    """Return the schema's transfer lock, if any, without waiting for table locks."""
    found = run("transfer_lock", {"schema": schema})
    return transfer_lock.from_json(found[0][0]) if found else None


def under_transfer_lock(run: RunQuery, schema: str, id: str, func: Callable[[RunQuery], T]) -> T:
    """Run `func` with the transfer lock bypassed for the current transaction only."""
    run("lock_jobs", {})
    check_held(current(run, schema), id)
    run("bypass_transfer_lock", {})
    return func(run)


class TransferLocker:
    """Acquires or releases the transfer lock in one transaction, so an error leaves nothing changed."""

    def __init__(self, session: Session, location: str) -> None:
        self._session = session
        self._location = location
        self._queries = session.queries
        self._function = f"{session.queries.quoted}.rota_sealed"
        self._table = ""
        """The table that `_lock` last tried to lock. The error for a timeout names it."""

    def acquire(self, lock: TransferLock) -> None:
        self._transaction(lambda: self._acquire(lock))

    def release(self, lock: TransferLock) -> bool:
        return self._transaction(lambda: self._release(lock))

    def _transaction(self, func: Callable[[], T]) -> T:
        try:
            with self._session.transaction():
                self._session.send([idle_timeout_call(durable=True), ("standard_strings", {})])
                self._session.run("set_lock_timeout", {"timeout": f"{_LOCK_TIMEOUT}s"})
                return func()
        except psycopg.errors.LockNotAvailable as error:
            holders = run_optional(self._session, "table_lock_holders", {"table": self._queries.table(self._table)})
            raise StoreUnavailable(
                f"cannot lock the store for a transfer: transactions that write to {self._table} of Postgres at "
                f"{self._location} did not end within {_LOCK_TIMEOUT:g} s: {describe_holders(holders)}. Wait until the lock is "
                f"released, or {how_to_terminate(holders)}, and try again"
            ) from error
        except psycopg.errors.InsufficientPrivilege as error:
            detail = " ".join(str(error).split())
            raise StoreError(
                f"this user may not lock the tables of Postgres at {self._location} for a transfer ({detail}): run `rota "
                "move` as the user who owns them"
            ) from error

    def _acquire(self, lock: TransferLock) -> None:
        self._lock("share row exclusive")
        existing = current(self._session.run, self._queries.schema)
        check_acquirable(existing, lock)
        body = f"begin raise exception using message = {sql_literal(error_text(lock))}; end"
        self._execute(
            f"create or replace function {self._function}() returns trigger language plpgsql "
            "set standard_conforming_strings = on as "  # the body is parsed in the session of each writer
            f"{sql_literal(body)}"
        )
        self._execute(f"comment on function {self._function}() is {sql_literal(to_json(lock))}")
        if existing is not None:  # the existing lock's triggers already call the function
            return
        # The triggers exempt a transaction that has set `rota.lifted`, as `bypass_transfer_lock` does.
        for table in TABLES:
            self._execute(
                f"create trigger rota_sealed before insert or update or delete on {self._queries.table(table)} for each row "
                f"when (current_setting('rota.lifted', true) is distinct from 'on') execute function {self._function}()"
            )

    def _release(self, lock: TransferLock) -> bool:
        self._lock("access exclusive")
        if current(self._session.run, self._queries.schema) != lock:
            return False
        for table in TABLES:  # a table that was created after the lock has no trigger
            self._execute(f"drop trigger if exists rota_sealed on {self._queries.table(table)}")
        self._execute(f"drop function {self._function}()")
        return True

    def _lock(self, mode: str) -> None:
        """Take a Postgres table lock on each of the tables, until the transaction ends."""
        for table in TABLES:
            self._table = table
            self._execute(f"lock table {self._queries.table(table)} in {mode} mode")

    def _execute(self, statement: str) -> None:
        self._session.driver().execute(statement.encode())
