"""Builds the indexes that migrations declare with `create index concurrently`, while writes continue."""

from __future__ import annotations

import logging
import threading
import time
from contextlib import closing, suppress

import psycopg

from rota.errors import RotaError, StoreError
from rota.model import Migration
from rota.stores.postgres.connection import Connection
from rota.stores.postgres.migrate import schema_params
from rota.stores.postgres.pool import Pool
from rota.stores.postgres.queries import Queries
from rota.stores.postgres.session import Session
from rota.stores.sql import migrate
from rota.stores.sql.migrate import ConcurrentIndex

log = logging.getLogger("rota")

_POLL = 0.2
"""Seconds between tries for the builders' lock, and between requests to cancel a build."""
_CANCEL_TRIES = 5


class IndexBuilder:
    """Builds the missing and invalid indexes on a connection of its own, in one process at a time."""

    def __init__(self, pool: Pool, queries: Queries) -> None:
        self._pool = pool
        self._queries = queries
        self._stopping = threading.Event()
        self._thread: threading.Thread | None = None
        self._connection: Connection | None = None
        self._lock = threading.Lock()
        """Keeps the connection from being closed while `stop` cancels its statement."""

    def pending(self, session: Session) -> list[Migration]:
        """Return a step for each index that existing tables lack."""
        return [
            Migration(index.step, True, "", [f"{index.table}: reads and writes continue"], "\n".join(self._statements(index)))
            for index in self._missing(session)
        ]

    def build(self, *, background: bool = False) -> list[str]:
        """Build the indexes, and return the names of those steps. In the `background`, yield to another builder."""
        if not migrate.concurrent_indexes("postgres"):
            return []
        with self._pool.session(self._queries, "generic") as session:
            if not self._missing(session):
                return []
        with self._pool.errors, closing(self._pool.connect()) as pipeline:
            session = Session(pipeline, self._queries)
            if not pipeline.pooled:
                if not self._acquire_lock(session, wait=not background):
                    return []
                session.run("no_timeouts", {})
            elif background:
                raise StoreError("behind a transaction pooler, workers cannot agree on which of them builds it")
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
            self._thread = threading.Thread(target=self._run, name="rota-indexes", daemon=True)
            self._thread.start()

    def stop(self) -> None:
        """Cancel the thread's build. The next builder starts that index again."""
        self._stopping.set()
        for _ in range(_CANCEL_TRIES):  # a request that arrives between two statements has no effect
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
                    "an index is missing, so some queries are slow: run `rota migrate` as the tables' owner (%s)", error
                )

    def _acquire_lock(self, session: Session, wait: bool) -> bool:
        logged = False
        while not session.run("try_lock_indexes", schema_params(self._queries))[0][0]:
            if not wait:
                return False
            if not logged:
                log.warning("waiting for another process that builds an index: see pg_stat_progress_create_index")
                logged = True
            time.sleep(_POLL)
        return True

    def _build(self, session: Session, connection: Connection, index: ConcurrentIndex) -> str:
        log.info("building the index %s", index.name)
        for pid, user, program, _ in session.run("oldest_transaction", {"timeout": "1 second"}):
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
        return [f"drop index concurrently if exists {self._queries.table(index.name)};", self._queries.qualify(index.statement)]

    def _missing(self, session: Session) -> list[ConcurrentIndex]:
        indexes = migrate.concurrent_indexes("postgres")
        # A newer Rota may have dropped an index on purpose.
        if not indexes or not 0 < (session.run("version", {})[0][0] or 0) <= migrate.newest("postgres"):
            return []
        valid = {name for (name,) in session.run("valid_indexes", schema_params(self._queries))}
        return [index for index in indexes if index.name not in valid]
