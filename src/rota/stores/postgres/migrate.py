"""Runs migrations on Postgres, one process at a time and with a timeout on every lock."""

from __future__ import annotations

import logging
import time
from collections.abc import Mapping, Sequence
from itertools import count

import psycopg

from rota._utils.clock import monotonic
from rota.errors import StoreError, StoreUnavailable
from rota.stores.base.dialect import Params, Row
from rota.stores.postgres import web_api
from rota.stores.postgres.optional import run_optional
from rota.stores.postgres.queries import QueryCatalog
from rota.stores.postgres.session import Session
from rota.stores.postgres.stalled import idle_timeout_call
from rota.stores.sql import migrate, queries
from rota.stores.sql.migrate import table_of

log = logging.getLogger("rota")

_LOCK_TIMEOUT = 5.0
"""Seconds for which a migration tries to lock its tables."""
_TRY = 0.15
"""Seconds for which one try may wait for table locks. It is far shorter than Postgres's `deadlock_timeout`."""
_PAUSE = 1.0
"""Seconds between tries."""
_WAITS = (3.0, 12.0, 45.0)
"""Seconds of each wait for another process to release the migration lock. A warning is logged after each wait but the last."""


class Migrator:
    """Runs all pending migrations in one transaction, so an error leaves nothing changed.

    The transaction first takes the migration lock, an advisory lock that lets only one process migrate the schema at a time.
    It then makes brief, repeated tries to lock the tables that the migrations change.

    A migration is `explicit` if it was asked for, rather than started by opening a store. An explicit migration also creates
    dropped tables again. If all brief tries fail, an explicit migration makes one more try with a long wait.
    """

    def __init__(self, session: Session, location: str, *, explicit: bool) -> None:
        self._explicit = explicit
        self._table: str | None = None
        """The table that the latest statement locks, if known. After a lock timeout, this is the table that was busy."""
        self._session = session
        self._location = location
        self._schema = session.queries.schema
        self._statement = ""
        """The latest statement, for the error message after a lock timeout."""

    def run(self) -> list[str]:
        """Migrate, and return the names of the migrations that ran.

        Raises `StoreUnavailable`, naming the blocking session, if another process migrates for too long or locks a table that
        must change. Raises `StoreError` if this user lacks a privilege.
        """
        try:
            with self._session.transaction():
                self._session.send([idle_timeout_call(durable=True), ("standard_strings", {})])
                self._acquire_lock()
                return self._migrate()
        except psycopg.errors.LockNotAvailable as error:
            raise self._blocked() from error
        except psycopg.errors.InsufficientPrivilege as error:
            detail = " ".join(str(error).split())
            raise StoreError(
                f"this user may not create or alter the tables in the schema {self._schema!r} of Postgres at {self._location} "
                f"({detail}): run `rota migrate` as a user who owns them or may create them, or have that user run the output "
                "of `rota migrate --sql`"
            ) from error

    def _migrate(self) -> list[str]:
        session = self._session
        [(has_tables, has_schema)] = session.run("tables", schema_params(session.queries))
        if not has_schema:
            self._execute(f"create schema {session.queries.quoted}")
        if not has_tables:
            self._run_script(migrate.TABLE)
        version = self._version()
        if not version:
            for name in migrate.functions("postgres"):  # left over if the tables were dropped
                self._run_script(f"drop function if exists {name} cascade;")
        restored = migrate.restore_tables(session.run, self._run_script, "postgres") if self._explicit else []
        ran = restored + self._run_pending_scripts(migrate.locked_tables("postgres", version))
        if ran:
            names = web_api.to_close(version, self._version()) | {step.removeprefix("restore_") for step in restored}
            self._execute(web_api.revoke_sql(session.queries, names))
        return ran

    def _version(self) -> int:
        """Return the number of the last migration that has run, or 0."""
        [[version]] = self._session.run("version", {})
        return version or 0

    def _run_pending_scripts(self, tables: Mapping[str, bool]) -> list[str]:
        """Run the pending scripts in brief tries, because other users of a table queue behind a wait for its lock.

        `tables` maps each table to whether its lock must block reads too. This process keeps the migration lock between tries.
        So only one starting process tries at a time, and many starting processes delay the workers no more than one does.
        """
        names = list(tables)
        # First take a weak table lock that blocks neither reads nor writes, with a long wait. Postgres cancels an autovacuum of
        # the table only once a lock request has waited for `deadlock_timeout`, and a brief try is too short for that.
        self._limit_waits(_LOCK_TIMEOUT)
        for name in names:
            self._lock(name, "share update exclusive")
        give_up_at = monotonic() + _LOCK_TIMEOUT
        for earlier_tries in count():
            try:
                return self._try_scripts({name: tables[name] for name in names})
            except psycopg.errors.LockNotAvailable:
                # Move the busy table to the front, so that the next try waits for it before it blocks any other table.
                names.sort(key=lambda name: name != self._table)
                # Warn once, after the second failed try.
                if earlier_tries == 1:
                    log.warning(
                        "a migration of the schema %r of Postgres at %s is waiting to lock %s: %s",
                        self._schema,
                        self._location,
                        self._table or "a table",
                        describe_holders(self._table_holders()),
                    )
                time.sleep(_PAUSE)
                if monotonic() >= give_up_at:
                    if not self._explicit:
                        raise
                    break
        # Only an explicit migration gets here, for its last try with a long wait.
        self._limit_waits(_LOCK_TIMEOUT)
        return migrate.migrate(self._session.run, self._run_script, "postgres")

    def _try_scripts(self, tables: Mapping[str, bool]) -> list[str]:
        """Lock all tables, and then run the scripts.

        Scripts that took their locks as they went could deadlock with a worker that uses the tables in another order.
        """
        with self._session.transaction():  # a savepoint, whose rollback releases the locks
            deadline = monotonic() + _TRY
            for name, blocks_reads in tables.items():
                self._limit_waits(deadline - monotonic())
                self._lock(name, "access exclusive" if blocks_reads else "share row exclusive")
            self._limit_waits(_TRY)
            return migrate.migrate(self._session.run, self._run_script, "postgres")

    def _lock(self, table: str, mode: str) -> None:
        self._table = table
        self._statement = f"lock table {table} in {mode} mode"
        self._execute(self._session.queries.qualify(self._statement))

    def _limit_waits(self, seconds: float) -> None:
        self._session.run("set_lock_timeout", {"timeout": f"{max(seconds * 1000, 1):.0f}ms"})  # 0 would mean no limit

    def _run_script(self, text: str) -> None:
        for statement in queries.statements(text):
            self._table = table_of(statement)
            self._statement = statement
            self._execute(self._session.queries.qualify(statement))
        # Every script is followed by an update of `rota_migrations`. If a lock times out next, the error must name that table.
        self._table = "rota_migrations"
        self._statement = "update rota_migrations"

    def _execute(self, statement: str) -> None:
        self._session.driver().execute(statement.encode())

    def _acquire_lock(self) -> None:
        """Take the migration lock, or raise `StoreUnavailable` if another process holds it for too long."""
        *waits, last = _WAITS
        for wait in waits:
            if self._try_lock(wait):
                return
            log.warning(
                "waiting for another process that migrates the tables in the schema %r of Postgres at %s: %s",
                self._schema,
                self._location,
                describe_holders(self._migration_lock_holders()),
            )
        if not self._try_lock(last):
            holders = self._migration_lock_holders()
            raise StoreUnavailable(
                f"another process has been migrating the tables in the schema {self._schema!r} of Postgres at "
                f"{self._location} for more than {sum(_WAITS):g} s: {describe_holders(holders)}. If it is working on a large "
                f"table, try again when it has finished; if it is hung, {how_to_terminate(holders)}"
            )

    def _try_lock(self, timeout: float) -> bool:
        """Wait up to `timeout` seconds for the migration lock, and return whether it was taken."""
        try:
            with self._session.transaction():  # a savepoint, so that a timeout does not abort the transaction
                self._limit_waits(timeout)
                self._session.run("lock_migrations", schema_params(self._session.queries))
        except psycopg.errors.LockNotAvailable:
            return False
        return True

    def _migration_lock_holders(self) -> list[Row] | None:
        return run_optional(self._session, "migration_lock_holders", schema_params(self._session.queries))

    def _table_holders(self) -> list[Row] | None:
        if not self._table:
            return []
        return run_optional(self._session, "table_lock_holders", {"table": self._session.queries.table(self._table)})

    def _blocked(self) -> StoreUnavailable:
        table = self._table
        holders = self._table_holders()
        first_line = self._statement.partition("\n")[0]
        return StoreUnavailable(
            f"a migration could not lock {table or 'a table'} within {_LOCK_TIMEOUT:g} s, so nothing was changed in the "
            f"schema {self._schema!r} of Postgres at {self._location} ({first_line!r}): {describe_holders(holders)}. Wait "
            f"until the lock is released, or {how_to_terminate(holders)}, and try again, or run `rota migrate`"
        )


def schema_params(compiled: QueryCatalog) -> Params:
    """Return the names of the schema and the migrations table as query parameters."""
    return {"schema": compiled.schema, "migrations": compiled.table("rota_migrations")}


def describe_holders(sessions: Sequence[Row] | None) -> str:
    """Describe the sessions that hold a lock, so that an operator can find them. `None` means that they are hidden."""
    if sessions is None:
        return "pg_locks and pg_stat_activity show who holds the lock, but this user may not read them"
    return "; ".join(map(_describe_holder, sessions)) or "the lock has since been released"


def how_to_terminate(sessions: Sequence[Row] | None) -> str:
    """Return instructions for terminating these sessions."""
    calls = "; ".join(f"select pg_terminate_backend({pid})" for pid, *_, prepared in sessions or () if not prepared)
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
