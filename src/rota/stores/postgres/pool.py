"""The Postgres connection pool: connections are opened on demand and checked before reuse.

Rota does not use `psycopg_pool`, which runs background threads and does not survive a fork. A process that only enqueues should
start no threads, and web servers fork after they have loaded the app.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Literal, LiteralString

import psycopg
from psycopg.types.string import TextLoader

from rota.errors import StoreError, StoreUnavailable
from rota.stores.postgres.connection import Connection, connect
from rota.stores.postgres.errors import READ_ONLY, NoReply, translate
from rota.stores.postgres.pipeline import Pipeline
from rota.stores.postgres.queries import QueryCatalog
from rota.stores.postgres.session import Session
from rota.stores.postgres.url import PostgresUrl
from rota.stores.shared.errors import ErrorTranslator
from rota.stores.shared.lifecycle import at_exit
from rota.stores.shared.pool import ConnectionPool

PlanMode = Literal["custom", "generic"]
"""Whether a connection plans a statement on every execution (`custom`) or caches the plan (`generic`).

Planning takes a fifth of the time of a single insert or claim. But a plan that was cached while a table was empty would scan
the whole table forever, so generic mode allows only index scans, which suit all frequent queries.
"""


class Pool:
    """Hands out the most recently used connection first: its statements are prepared and its backend's caches are warm.

    A *pooler* is not this pool, but a proxy in front of the server, such as PgBouncer. In transaction mode, a pooler may give
    each transaction a different backend. In session mode, it keeps one backend for as long as the connection is open. A flag
    named `pooled` means "treated as being behind a pooler in transaction mode".
    """

    def __init__(
        self, url: PostgresUrl, settings: Mapping[str, Any], pooler: bool | None, max_size: int, timeout: float
    ) -> None:
        self._url = url
        self._timeout = timeout
        self._settings = settings
        self.pooler = pooler
        """The user's `pooler` option, which never changes.

        `True` declares a transaction pooler. `False` declares that there is no pooler, or one in session mode. With `None`,
        each new connection detects whether there is a pooler.
        """
        self.pooler_detected = False
        """Whether a warning about an undeclared pooler is due. Detection sets it, and `PostgresChannel` warns and clears it."""
        self._max_size = max_size
        self.location = url.location
        self.address = url.address
        self._pooled = bool(pooler)
        """The value of the property `pooled`."""
        self.errors: ErrorTranslator[psycopg.Error] = ErrorTranslator(psycopg.Error, self.translate_error)
        """A context manager that translates errors, for connections that are used outside `session`."""
        self._connections = ConnectionPool[PlanMode, Pipeline](
            ["custom", "generic"], max_size, f"connections to Postgres at {self.location}"
        )
        at_exit(self)

    @property
    def pooled(self) -> bool:
        """Whether a pooler was either declared with `pooler=True` or detected. Once true, it stays true."""
        return self._pooled

    @property
    def has_spare(self) -> bool:
        """Whether one connection may wait indefinitely without starving others. A pooler's connections are shared."""
        return self._max_size > 1 and not self._pooled

    def clone(self) -> Pool:
        """Return a new pool that takes over the idle connections, since the caller is about to switch to the new pool."""
        clone = Pool(self._url, self._settings, self.pooler, self._max_size, self._timeout)
        clone.pooler_detected = self.pooler_detected
        clone._pooled = self._pooled
        self._connections.move_idle_to(clone._connections)
        return clone

    def session(self, queries: QueryCatalog, plan_mode: PlanMode = "custom") -> PooledConnection:
        """Borrow a connection for one operation: `with pool.session(queries) as session`. Errors are translated."""
        return PooledConnection(self, queries, plan_mode)

    def connect(self, plan_mode: PlanMode = "custom") -> Pipeline:
        """Open a connection that belongs to the caller, not to the pool."""
        with self.errors:
            settings = {"client_encoding": "utf8", **self._settings}
            try:
                connection = connect(self._url.conninfo, settings, self._timeout, self.location)
            except psycopg.Error:
                if not self._url.ambiguous:
                    raise
                raise StoreUnavailable(
                    "cannot connect to Postgres, and the reason is hidden because the URL has an @ after the host: "
                    "in the password and the database write @ as %40 and / as %2F"
                ) from None
            try:
                pooled = self._set_up(connection, plan_mode)
            except BaseException:
                connection.close()
                raise
            connection.isolation_level = psycopg.IsolationLevel.READ_COMMITTED
            connection.adapters.register_loader("uuid", TextLoader)
            return Pipeline(connection, pooled)

    def _set_up(self, connection: Connection, plan_mode: PlanMode) -> bool:
        """Return whether the connection is `pooled`, and apply the session settings if it is not.

        A pooled connection gets no settings, because they would leak to the pooler's other clients. Detection compares two
        process ids: the id that a pooler reports at login differs from the backend's real id.
        """
        if self.pooler:
            return True
        # With `pooler=False` no id is expected, which skips the detection.
        expected_pid = connection.info.backend_pid if self.pooler is None else None
        row = connection.execute(_SET_UP, _set_up_params(plan_mode, expected_pid)).fetchone()
        if not row:  # the backend has another id than expected, so the query has set nothing
            self.pooler_detected = True
            self._pooled = True
            return True
        backend_pid, server_time, *_ = row
        backend = connection.backend
        backend.pooled = False
        backend.pid = backend_pid
        # Here the two ids can differ only with `pooler=False`, behind a pooler in session mode. That pooler will later pass the
        # backend on to other clients. `set_up_at` allows Rota to terminate the backend, so only a direct connection gets it.
        is_direct = backend_pid == connection.info.backend_pid
        if is_direct:
            backend.set_up_at = server_time
        return False

    def close(self) -> None:
        """Close idle connections now, and the others when they are released."""
        for pipeline in self._connections.clear():
            pipeline.close()

    close_idle = close  # the method that `at_exit` calls

    def close_unused(self, seconds: float) -> None:
        for pipeline in self._connections.take_unused(seconds):
            pipeline.close()

    def translate_error(self, error: psycopg.Error) -> StoreError:
        if error.sqlstate == READ_ONLY:
            self.close()  # after a failover only a new connection reaches the new primary
        elif isinstance(error, NoReply):
            self.close()  # the idle connections have probably gone silent too
        return translate(error, self.location)

    def acquire(self, plan_mode: PlanMode) -> tuple[Pipeline, int]:
        """Return a connection, and the generation to pass to `release`. The generation counts the calls of `close`."""
        # Each pass returns a connection, raises, or drops an unusable connection and tries the next. The pool returns `None`
        # when the caller is to open a new connection.
        while True:
            pipeline, current_mode, generation = self._connections.acquire(plan_mode)
            if pipeline is None:
                try:
                    return self.connect(plan_mode), generation
                except StoreUnavailable:  # the server may be at its connection limit
                    if (fallback := self._connections.fallback()) is None:
                        raise
                    pipeline, current_mode = fallback
                except BaseException:
                    self._connections.discard()
                    raise
            try:
                if self._is_usable(pipeline):
                    if current_mode != plan_mode and not pipeline.pooled:
                        pipeline.driver().execute(_SET_UP, _set_up_params(plan_mode, pid=None))
                    return pipeline, generation
            except BaseException:
                self._drop(pipeline)
                raise
            self._drop(pipeline)

    def _is_usable(self, pipeline: Pipeline) -> bool:
        if pipeline.closed or not pipeline.quiet:  # the server has disconnected
            return False
        if pipeline.deadline.stale and not pipeline.responds():
            self.close()  # the other idle connections have probably gone silent too
            return False
        return True

    def release(self, pipeline: Pipeline, generation: int, plan_mode: PlanMode) -> None:
        """Return a connection to the pool. It is closed if it is not idle, or was acquired before a `close`."""
        if pipeline.closed or not pipeline.idle or not self._connections.release(pipeline, plan_mode, generation):
            self._drop(pipeline)

    def _drop(self, pipeline: Pipeline) -> None:
        pipeline.close()
        self._connections.discard()


class PooledConnection:
    """A context manager that borrows a connection as a `Session`. It is a class for speed, like `ErrorTranslator`."""

    __slots__ = ("_generation", "_pipeline", "_plan_mode", "_pool", "_queries")

    def __init__(self, pool: Pool, queries: QueryCatalog, plan_mode: PlanMode) -> None:
        self._pool = pool
        self._queries = queries
        self._plan_mode = plan_mode

    def __enter__(self) -> Session:
        with self._pool.errors:
            self._pipeline, self._generation = self._pool.acquire(self._plan_mode)
        return Session(self._pipeline, self._queries)

    def __exit__(self, _: object, error: BaseException | None, __: object) -> None:
        self._pool.release(self._pipeline, self._generation, self._plan_mode)
        if isinstance(error, psycopg.Error):
            raise self._pool.translate_error(error) from error


_SET_UP: LiteralString = """
select pg_backend_pid(), extract(epoch from now())::float8,
       set_config('default_transaction_isolation', 'read committed', false), set_config('plan_cache_mode', %(plans)s, false),
       set_config('enable_seqscan', %(scans)s, false), set_config('enable_bitmapscan', %(scans)s, false),
       set_config('jit', 'off', false), set_config('extra_float_digits', '3', false)
where %(pid)s::integer is null or pg_backend_pid() = %(pid)s::integer
"""

_PLAN_CACHE_MODES: dict[PlanMode, str] = {"custom": "force_custom_plan", "generic": "force_generic_plan"}
_ENABLE_SCANS: dict[PlanMode, str] = {"custom": "on", "generic": "off"}


def _set_up_params(plan_mode: PlanMode, pid: int | None) -> dict[str, object]:
    """Return the parameters of `_SET_UP`. If `pid` is given, the query sets nothing unless the backend has that process id."""
    return {"pid": pid, "plans": _PLAN_CACHE_MODES[plan_mode], "scans": _ENABLE_SCANS[plan_mode]}
