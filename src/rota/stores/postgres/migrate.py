"""Runs migrations on Postgres, one process at a time and with a timeout on every lock."""

from __future__ import annotations

import logging
from collections.abc import Mapping, Sequence

import psycopg

from rota.errors import StoreError, StoreUnavailable
from rota.stores.base.dialect import Params, Row
from rota.stores.postgres.queries import Queries
from rota.stores.postgres.session import Session
from rota.stores.postgres.stalled import idle_timeout_call
from rota.stores.sql import migrate, queries
from rota.stores.sql.migrate import table_of

log = logging.getLogger("rota")

_LOCK_TIMEOUT = 5.0
"""Seconds that a migration waits for a table lock. Other users of the table queue behind it meanwhile."""
_LOCK_TRIES, _TRY_MILLISECONDS = 12, 150
"""The tries to lock all tables at once. Their waits are far shorter than Postgres's `deadlock_timeout` of a second."""
_WAITS = (3.0, 12.0, 45.0)
"""Seconds of each wait for another migrating process. A warning is logged after each but the last."""


class Migrator:
    """Runs all pending migrations in one transaction, so an error leaves nothing changed."""

    def __init__(self, session: Session, location: str) -> None:
        self._session = session
        self._location = location
        self._schema = session.queries.schema
        self._statement = ""

    def run(self, restore: bool = False) -> list[str]:
        """Migrate, and return the names of the migrations that ran. With `restore`, dropped tables are created again.

        Raises `StoreUnavailable`, naming the blocking session, if another process migrates for too long or locks a table that
        must change. Raises `StoreError` if this user lacks a privilege.
        """
        try:
            with self._session.transaction():
                self._session.send([idle_timeout_call(durable=True)])
                self._acquire_lock()
                return self._migrate(restore)
        except psycopg.errors.LockNotAvailable as error:
            raise self._blocked() from error
        except psycopg.errors.InsufficientPrivilege as error:
            detail = " ".join(str(error).split())
            raise StoreError(
                f"this user may not create or alter the tables in the schema {self._schema!r} of Postgres at {self._location} "
                f"({detail}): run `rota migrate` as a user who owns them or may create them, or have that user run the output "
                "of `rota migrate --sql`"
            ) from error

    def _migrate(self, restore: bool) -> list[str]:
        session = self._session
        [(has_tables, schema)] = session.run("tables", schema_params(session.queries))
        if not schema:
            self._execute(f"create schema {session.queries.quoted}")
        if not has_tables:
            self._script(migrate.TABLE)
        if not session.run("version", {})[0][0]:
            for name in migrate.functions("postgres"):  # left over if the tables were dropped
                self._script(f"drop function if exists {name} cascade;")
        restored = migrate.restore_tables(session.run, self._script, "postgres") if restore else []
        self._lock_tables(migrate.locked_tables("postgres", session.run("version", {})[0][0] or 0))
        session.run("set_lock_timeout", {"timeout": f"{_LOCK_TIMEOUT}s"})
        return restored + migrate.migrate(session.run, self._script, "postgres")

    def _lock_tables(self, tables: Mapping[str, bool]) -> None:
        """Try to take all table locks first, releasing them and starting again whenever one is not granted quickly.

        Taken one by one, they could deadlock with a worker that uses the same tables in another order. If no try succeeds, the
        statements wait for their own locks and report the holder.
        """
        names = list(tables)
        for _ in range(_LOCK_TRIES if len(names) > 1 else 0):
            try:
                with self._session.transaction():  # a savepoint, whose rollback releases the locks
                    self._session.run("set_lock_timeout", {"timeout": f"{_TRY_MILLISECONDS}ms"})
                    for name in names:
                        mode = "access exclusive" if tables[name] else "share row exclusive"
                        self._execute(f"lock table {self._session.queries.table(name)} in {mode} mode")
                return
            except psycopg.errors.LockNotAvailable:
                names.sort(key=name.__ne__)  # next time, wait for the busy table while holding none

    def _script(self, text: str) -> None:
        for statement in queries.statements(text):
            self._statement = statement
            self._execute(self._session.queries.qualify(statement))

    def _execute(self, statement: str) -> None:
        self._session.driver().execute(statement.encode())

    def _acquire_lock(self) -> None:
        *waits, last = _WAITS
        for wait in waits:
            if self._try_lock(wait):
                return
            log.warning(
                "waiting for another process that migrates the tables in the schema %r of Postgres at %s: %s",
                self._schema,
                self._location,
                describe_holders(self._holders()),
            )
        if not self._try_lock(last):
            holders = self._holders()
            raise StoreUnavailable(
                f"another process has been migrating the tables in the schema {self._schema!r} of Postgres at "
                f"{self._location} for more than {sum(_WAITS):g} s: {describe_holders(holders)}. If it is working on a large "
                f"table, try again when it has finished; if it is hung, {how_to_terminate(holders)}"
            )

    def _try_lock(self, timeout: float) -> bool:
        try:
            with self._session.transaction():  # a savepoint, so that a timeout does not abort the transaction
                self._session.run("set_lock_timeout", {"timeout": f"{timeout * 1000:.0f}ms"})
                self._session.run("lock_migrations", schema_params(self._session.queries))
        except psycopg.errors.LockNotAvailable:
            return False
        return True

    def _holders(self) -> list[Row]:
        return self._session.run("migration_lock_holders", schema_params(self._session.queries))

    def _blocked(self) -> StoreUnavailable:
        table = table_of(self._statement)
        users = self._session.run("table_lock_holders", {"table": self._session.queries.table(table)}) if table else []
        [first, *_] = self._statement.splitlines()
        return StoreUnavailable(
            f"a migration could not lock {table or 'a table'} within {_LOCK_TIMEOUT:g} s, so nothing was changed in the "
            f"schema {self._schema!r} of Postgres at {self._location} ({first!r}): {describe_holders(users)}. Wait until the "
            f"lock is released, or {how_to_terminate(users)}, and run `rota migrate` again"
        )


def schema_params(compiled: Queries) -> Params:
    """Return the names of the schema and the migrations table as query parameters."""
    return {"schema": compiled.schema, "migrations": compiled.table("rota_migrations")}


def describe_holders(sessions: Sequence[Row]) -> str:
    """Describe the sessions that hold a lock, so that an operator can find them."""
    return "; ".join(map(_describe_holder, sessions)) or "the lock has since been released"


def how_to_terminate(sessions: Sequence[Row]) -> str:
    """Return instructions for terminating these sessions."""
    calls = "; ".join(f"select pg_terminate_backend({pid})" for pid, *_, prepared in sessions if not prepared)
    if not calls:
        return "end the transaction that holds it"
    return f"end it with {calls}"


def _describe_holder(session: Row) -> str:
    pid, user, program, address, state, since, prepared = session
    if prepared:
        return "a prepared transaction that was neither committed nor rolled back holds the lock, see pg_prepared_xacts"
    if state is None:  # a background process, or a session that this user may not inspect
        hidden = f"user {user}; more is shown to superusers and members of pg_read_all_stats"
        return f"backend process {pid} holds the lock ({program or hidden})"
    details = [program or "unnamed", f"user {user}", f"from {address}" if address else "", state]
    begun = f", its transaction began at {since} UTC" if since else ""
    return f"backend process {pid} holds the lock ({', '.join(filter(None, details))}{begun})"
