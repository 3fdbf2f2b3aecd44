"""Sessions and transactions on a pooled Postgres connection."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

import psycopg

from rota.stores.base.dialect import Command, Params, QueryCall, Row
from rota.stores.postgres.jit import POOLED_SETTINGS
from rota.stores.postgres.pipeline import Pipeline
from rota.stores.postgres.queries import QueryCatalog
from rota.stores.postgres.stalled import idle_timeout_call
from rota.stores.sql.database import PipelinedRun

_MAX_QUEUED = 16
"""The most commands that wait to be sent. It bounds the memory of a transaction that writes many chunks."""


class Session:
    """Runs named queries on a borrowed connection."""

    def __init__(self, pipeline: Pipeline, queries: QueryCatalog) -> None:
        self._pipeline = pipeline
        self.queries = queries
        self.lock_timeout: str | None = None
        """A limit on lock waits. It is set anew in each transaction, so it also works behind a pooler."""

    def run(self, query: str, params: Params) -> list[Row]:
        return self.send([(query, params)])[0]

    def send(self, calls: Sequence[QueryCall], durable: bool = True) -> list[list[Row]]:
        """Run queries in one round trip, as one transaction or as part of the open one."""
        if self.lock_timeout is not None:
            first_query, _ = calls[0]
            at = 1 if first_query == "begin" else 0  # the setting must be inside the transaction
            set_timeout = ("set_lock_timeout", {"timeout": self.lock_timeout})
            self._pipeline.send(self.queries, [*calls[:at], set_timeout, *calls[at:]], durable)
            results = self._pipeline.results()
            # The caller expects no result for the added setting.
            del results[at]
            return results
        self._pipeline.send(self.queries, calls, durable)
        return self._pipeline.results()

    @contextmanager
    def transaction(self) -> Iterator[None]:
        """Open a transaction, or a savepoint if one is open already."""
        outermost = self._pipeline.idle
        pins_backend = outermost and self._pipeline.pooled
        connection = self._pipeline.driver()
        try:
            with connection.transaction():
                try:
                    if pins_backend:
                        self._pin_backend()
                    yield
                finally:
                    self._pipeline.driver()  # leaves pipeline mode before psycopg ends the transaction
        finally:
            if pins_backend:
                connection.backend.pid = None

    def _pin_backend(self) -> None:
        """Set up a transaction behind a pooler, and record the process id of its backend.

        When a reply is overdue, `Backend` asks the server whether the query is still running. Behind a pooler, it usually finds
        the query by a marker in the query's text. The statements that psycopg sends lack the marker, so it needs the id.
        """
        connection = self._pipeline.driver()
        cursor = connection.execute(f"{POOLED_SETTINGS}; select pg_backend_pid()")
        cursor.nextset()
        [(connection.backend.pid,)] = cursor.fetchall()

    def driver(self) -> psycopg.Connection[tuple[object, ...]]:
        """Return the psycopg connection, for statements that are not named queries."""
        return self._pipeline.driver()


class Transaction(PipelinedRun):
    """A transaction over several round trips. BEGIN is sent with the first and COMMIT with the last.

    If not `durable`, the commit does not wait for the disk. Postgres aborts the transaction if this process stalls inside it.
    If the caller never commits, the pool closes the connection, which rolls the transaction back.

    `adapt` may replace the calls before they are sent.
    """

    def __init__(self, session: Session, adapt: Callable[[Sequence[QueryCall]], Sequence[QueryCall]], durable: bool) -> None:
        self._session = session
        self._adapt = adapt
        self._settings = idle_timeout_call(durable)
        self._begun = False
        self._queued: list[Command] = []

    def __call__(self, query: str, params: Params, /) -> list[Row]:
        return self.send([(query, params)])[0]

    def queue(self, command: Command) -> None:
        self._queued.append(command)
        if len(self._queued) >= _MAX_QUEUED:
            self.send([])

    def send(self, calls: Sequence[QueryCall]) -> list[list[Row]]:
        queued, self._queued = self._queued, []
        calls = self._adapt([*queued, *calls])
        if self._begun:
            return self._session.send(calls)[len(queued) :]
        self._begun = True
        results = self._session.send([("begin", {}), self._settings, *calls])
        return results[1 + len(queued) :]  # 1 is for BEGIN; the pipeline has already discarded the result of `_settings`

    def send_and_commit(self, calls: Sequence[QueryCall]) -> list[list[Row]]:
        results = self.send([*calls, ("commit", {})])
        self._begun = False
        return results[:-1]

    def commit(self) -> None:
        """Commit, unless `send_and_commit` has done so."""
        if self._begun or self._queued:
            self.send_and_commit([])
