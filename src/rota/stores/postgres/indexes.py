"""Builds the indexes that migrations declare with `create index concurrently`, while writes continue."""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress

import psycopg

from rota._utils.clock import monotonic
from rota.errors import RotaError, StoreError
from rota.model import Migration
from rota.stores.postgres.connection import Connection
from rota.stores.postgres.migrate import schema_params
from rota.stores.postgres.optional import run_optional
from rota.stores.postgres.pool import Pool
from rota.stores.postgres.queries import QueryCatalog
from rota.stores.postgres.session import Session
from rota.stores.sql import migrate
from rota.stores.sql.migrate import ConcurrentIndex

log = logging.getLogger("rota")

_POLL = 0.2
"""Seconds between checks for older transactions, and between requests to cancel a build."""
_CANCEL_TRIES = 5
_PATIENCE = 5.0
"""Seconds for which `migrate` waits for older transactions."""
_EXIT_GRACE = 1.0
"""Seconds for which `stop` lets a build continue before it cancels the build."""


class IndexBuilder:
    """Builds the missing and invalid indexes on a connection of its own, in one process at a time."""

    def __init__(self, pool: Pool, queries: QueryCatalog) -> None:
        self._pool = pool
        self._queries = queries
        self._stopping = threading.Event()
        self._thread: threading.Thread | None = None
        self._connection: Connection | None = None
        self._lock = threading.Lock()
        """Keeps the connection from being closed while `stop` cancels its statement."""

    def pending(self, session: Session) -> list[Migration]:
        """Return a pending migration for each index that the existing tables lack."""
        return [
            Migration(
                name=index.step,
                older=True,
                remark="",
                locks=[f"{index.table}: reads and writes continue; all its rows are read"],
                concurrent_sql="\n".join(self._statements(index)),
            )
            for index in self._missing(session)
        ]

    def build(self, *, background: bool = False) -> list[str]:
        """Build the indexes, and return their names as `pending` lists them. Do nothing if another process is building them.

        Only a build in the `background` waits for a long transaction. A foreground build leaves the indexes pending instead,
        because the long transaction may belong to its own caller, as in an Alembic revision.
        """
        if not migrate.concurrent_indexes("postgres"):
            return []
        with self._pool.session(self._queries, "generic") as session:
            if not self._missing(session):
                return []
        with self._pool.errors, ExitStack() as stack:
            pipeline = stack.enter_context(closing(self._pool.connect()))
            session = Session(pipeline, self._queries)
            if not pipeline.pooled:
                [(is_builder,)] = session.run("try_lock_indexes", schema_params(self._queries))
                session.run("no_timeouts", {})
            elif background:
                # `_run` logs this message as the reason for its warning.
                raise StoreError("behind a transaction pooler, workers do not build it")
            else:
                is_builder = stack.enter_context(self._lock_behind_pooler())
            if not is_builder:
                if not background:
                    log.warning("an index is left to another process that builds it: see pg_stat_progress_create_index")
                return []
            if not background and not self._wait_for_older_transactions(session):
                return []
            self._connection = connection = pipeline.driver()
            try:
                return [self._build(session, connection, index) for index in self._missing(session)]
            finally:
                with self._lock:
                    self._connection = None

    def start(self) -> None:
        """Build in a thread, because a build waits for every older transaction, such as a backup's."""
        if migrate.concurrent_indexes("postgres") and not (self._thread and self._thread.is_alive()):
            self._stopping.clear()
            thread = threading.Thread(target=self._run, name="rota-indexes", daemon=True)
            with suppress(RuntimeError):  # the system is out of threads: the indexes stay pending, and jobs need none of them
                thread.start()
                self._thread = thread

    def stop(self) -> None:
        """Cancel the thread's build unless it ends within `_EXIT_GRACE`. The next builder starts that index again."""
        if self._thread is not None and not self._stopping.is_set():
            # Without this grace period, short-lived workers would never finish an index.
            self._thread.join(_EXIT_GRACE)
            if self._connection is not None:
                log.warning("the build of an index is cancelled: if workers always exit this soon, run `rota migrate`")
        self._stopping.set()
        for _ in range(_CANCEL_TRIES):  # a cancel request that arrives between two statements has no effect
            if self._thread is None or not self._thread.is_alive():
                return
            with self._lock, suppress(psycopg.Error):
                if self._connection is not None:
                    self._connection.cancel_safe(timeout=1)
            self._thread.join(_POLL)

    def _run(self) -> None:
        try:
            self.build(background=True)
        except RotaError as error:
            if not self._stopping.is_set():
                log.warning(
                    "an index may be missing, which makes some queries slow: run `rota migrate` as the tables' owner (%s)",
                    error,
                )

    @contextmanager
    def _lock_behind_pooler(self) -> Iterator[bool]:
        """Try to take the builders' lock, and yield whether that worked.

        The lock is held by an open transaction on a separate connection, because a pooler keeps a session only for the length
        of a transaction.
        """
        with closing(self._pool.connect()) as pipeline:
            session = Session(pipeline, self._queries)
            with session.transaction():
                [(is_locked,)] = session.run("try_lock_indexes_in_transaction", schema_params(self._queries))
                # This statement also releases the snapshot of the query above. The build would wait for that snapshot.
                session.driver().execute(b"set local idle_in_transaction_session_timeout = 0")
                yield is_locked

    def _wait_for_older_transactions(self, session: Session) -> bool:
        """Wait briefly for the open transactions that a build would wait for, and return whether they have ended."""
        give_up_at = monotonic() + _PATIENCE
        params = {"names": sorted({self._queries.table(index.table) for index in migrate.concurrent_indexes("postgres")})}
        for query in ("transactions_before_build", "table_users_before_build"):
            if (found := run_optional(session, query, params)) is not None:
                break
        else:
            log.warning("an index is left for a worker to build, because this user may not see open transactions in pg_locks")
            return False
        older = set(map(tuple, found))
        while older and monotonic() < give_up_at:
            time.sleep(_POLL)
            older.intersection_update(map(tuple, session.run(query, params)))
        if older:
            log.warning(
                "an index is left pending, because backend process %s has a transaction open. Some queries are slow until a "
                "worker or the next `rota migrate` builds it",
                min(pid for pid, _ in older),
            )
        return not older

    def _build(self, session: Session, connection: Connection, index: ConcurrentIndex) -> str:
        log.info("building the index %s", index.name)
        for pid, user, program, _ in run_optional(session, "oldest_transaction", {"timeout": "1 second"}) or ():
            log.warning(
                "the build of the index %s may have to wait for a transaction of %s (%s, process %s); jobs are not delayed",
                index.name,
                user,
                program or "unnamed",
                pid,
            )
        session.driver()  # leaves pipeline mode, in which statements would share a transaction
        for statement in self._statements(index):
            connection.execute(connection.backend.marker + statement.encode())
        return index.step

    def _statements(self, index: ConcurrentIndex) -> list[str]:
        # An interrupted build leaves an invalid index of the same name, which must be dropped first.
        return [f"drop index concurrently if exists {self._queries.table(index.name)};", self._queries.qualify(index.statement)]

    def _missing(self, session: Session) -> list[ConcurrentIndex]:
        indexes = migrate.concurrent_indexes("postgres")
        if not indexes:
            return []
        [[version]] = session.run("version", {})
        # Report nothing if no migration has run yet, or if a newer Rota has migrated the tables. The newer Rota may have
        # dropped an index on purpose.
        if not 0 < (version or 0) <= migrate.newest("postgres"):
            return []
        valid = run_optional(session, "valid_indexes", schema_params(self._queries))
        if valid is None:
            return []
        return [index for index in indexes if (index.name,) not in map(tuple, valid)]
