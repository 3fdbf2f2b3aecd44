"""`PostgresDatabase`, which runs named queries and transactions on a pool of connections."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from copy import copy as shallow_copy
from itertools import chain
from typing import Any, TypeVar

import psycopg

from rota._utils.clock import Micros
from rota._utils.ids import new_id
from rota.errors import ConfigError, SchemaMismatch, StoreError, StoreUnavailable
from rota.model import Inserted, Lost, Migration, NewJob, StoreHealth, TransferLock
from rota.model.batches import group_in
from rota.stores.base.dialect import Dialect, Params, QueryCall, Row
from rota.stores.base.key_values import KeyValues
from rota.stores.base.row_locks import check_not_withdrawn
from rota.stores.postgres import health, web_api
from rota.stores.postgres.channel import PostgresChannel
from rota.stores.postgres.copy import can_copy, copy
from rota.stores.postgres.dialect import PostgresDialect, describe, same_database
from rota.stores.postgres.indexes import IndexBuilder
from rota.stores.postgres.migrate import Migrator, schema_params
from rota.stores.postgres.optional import OptionalReads, is_refusal
from rota.stores.postgres.pool import PlanMode, Pool
from rota.stores.postgres.queries import QueryCatalog
from rota.stores.postgres.ranges import Ranges
from rota.stores.postgres.session import Session, Transaction
from rota.stores.postgres.stalled import idle_timeout_call, terminate_stalled
from rota.stores.postgres.transfer_lock import TransferLocker, under_transfer_lock
from rota.stores.postgres.watch import PostgresWatch
from rota.stores.shared import transfer_lock
from rota.stores.shared.chunks import Peekable
from rota.stores.shared.lifecycle import Once
from rota.stores.shared.write_groups import SERVER_PATIENCE, WriteGroups
from rota.stores.sql import rows
from rota.stores.sql.database import Connection, RunQuery, Send
from rota.stores.sql.dependencies.links import Linker
from rota.stores.sql.insert import (
    add,
    add_detached,
    all_inserted,
    fits_one_statement,
    insert_one_call,
    key_order,
    resolve_skipped,
    restore_order,
)
from rota.stores.sql.key_values import SqlKeyValues, schema
from rota.stores.sql.migrate import is_compatible, mismatch_error, pending, script
from rota.stores.sql.queries import migrations

T = TypeVar("T")

_COPY_THRESHOLD = 200
"""Number of jobs from which COPY is faster than INSERT."""

_STRICT = {"insert": "insert_strict", "insert_alike": "insert_alike_strict"}
"""The form of each batch insert that fails instead of skipping a job."""

_LOOKAHEAD = 1_000
"""Number of jobs that are read before an insert method is chosen."""

_CUSTOM_PLAN_READS = frozenset(
    {"counts", "find", "find_failed", "find_key", "prunable", "unfinished", "health", "oldest_transaction"}
    | {"scan", "permit_holders", "held_jobs", "locked_jobs", "may", "miscounted"}
)
"""Reads whose best plan depends on their parameters and on the size of the tables."""

_PAGED_READS = ("find", "find_preview", "find_failed", "find_failed_preview")
"""Reads whose pages after the first must continue along an index, from the id `before`.

If the planner expects few matches, it reads the whole table and sorts them. That is the quickest way to a few running jobs, so
a first page may do it. But the planner often expects few of a backlog too, and would do it for every page. These pages also
need a custom plan, because a generic one cannot seek to an optional `before`.
"""

_RESCUE_LOCK_TIMEOUT = "500ms"
"""How long the rescue of orphaned jobs waits for a lock."""

_MAX_TRIES = 5
"""How many times a transaction is tried if it keeps hitting deadlocks."""
_KEY_VALUES_LOCK = 0x726F746163656C
"""The advisory lock under which the table of `SqlKeyValues` is created."""


class PostgresDatabase:
    """A `Database` backed by a connection pool."""

    scans_dead_rows = True
    reads_before_locking = False
    kind = "postgres"

    def __init__(
        self, url: str, queries: QueryCatalog, pool: Pool, auto_migrate: bool, listen_pool: Pool | None = None
    ) -> None:
        self.url = url
        self._queries = queries
        self._pool = pool
        self._listen_pool = listen_pool
        """The pool for `listen_url`, if one is given. It opens the connection of the worker channel."""
        self._auto_migrate = auto_migrate
        self._opened = Once()
        self._is_withdrawable = False
        self._lock_timeout: Callable[[], str] | None = None
        self._identity: Row | None = None
        self.schema_name = queries.schema
        self._wake_channel: str | None = None
        """The LISTEN channel that wakes only this store's worker.

        It is `None` until the worker has connected, and also if notifications cannot reach the worker, as behind a pooler.
        """
        # `_wake_channel` while the worker is idle and has reported its poll interval, and otherwise `None`.
        self.idle_channel: str | None = None
        self.timer: Micros | None = None
        """When this store's worker will read its timers again."""
        self.read_optional = OptionalReads(self.read)
        self._ranges = Ranges(self.read)
        self._indexes = IndexBuilder(pool, queries)

    def open(self) -> None:
        self._opened.do(self._ensure_schema)

    def close(self) -> None:
        self._opened.undo()
        self._indexes.stop()
        self._pool.close()

    def clone(self) -> PostgresDatabase:
        clone = PostgresDatabase(self.url, self._queries, self._pool.clone(), self._auto_migrate, self._listen_pool)
        clone._opened = self._opened.clone()  # the schema has been checked already
        return clone

    def with_lock_timeout(self, timeout: Callable[[], str]) -> PostgresDatabase:
        """Return a view with the same connections, whose writes wait at most `timeout()` for a lock.

        `timeout` is called once a write has its connection, for which it may have waited.
        """
        view = shallow_copy(self)
        view._lock_timeout = timeout
        return view

    def withdrawable(self) -> PostgresDatabase:
        """Return a view with the same connections, whose writes commit only if their caller has not been cancelled."""
        view = shallow_copy(self)
        view._is_withdrawable = True
        return view

    @property
    def has_spare_connection(self) -> bool:
        return self._pool.has_spare

    def migrate(self) -> list[str]:
        ran: list[str] = []
        if not self._is_compatible() or self.pending():
            ran = self._migrate(explicit=True)
        self._opened.done()
        return ran + self._indexes.build()

    def pending(self) -> list[Migration]:
        with self._pool.session(self._queries, "generic") as session:
            [(has_tables, _)] = session.run("tables", self._schema_params())
            sizes = {str(table): int(rows) for table, rows in session.run("sizes", self._schema_params())}
            if not has_tables:
                return pending(None, self.kind, sizes)
            return pending(session.run, self.kind, sizes) + self._indexes.pending(session)

    def exists(self) -> bool:
        with self._pool.session(self._queries, "generic") as session:
            [(has_tables, _)] = session.run("tables", self._schema_params())
            return bool(has_tables)

    def schema(self) -> list[tuple[str, str]]:
        create_schema = ("0000_schema", f"create schema if not exists {self._queries.quoted};")
        scripts = {name: self._queries.qualify(_portable(text)) for name, text in script(self.kind)}
        for version, name, _ in migrations(self.kind):
            if version >= web_api.CLOSED_SINCE:
                scripts[name] += f"\n\n{web_api.revoke_sql(self._queries, web_api.to_close(version - 1, version))}"
        return [create_schema, *scripts.items()]

    def close_unused(self, seconds: float) -> None:
        self._pool.close_unused(seconds)

    def key_values(self) -> KeyValues:
        self.open()
        table = self._queries.table("rota_celery")

        def run(statement: str, *params: object) -> list[Any]:
            # psycopg reads % as a placeholder only in a statement that has parameters.
            escaped_table = table.replace("%", "%%") if params else table
            statement = statement.replace("?", "%s").replace("rota_celery", escaped_table)
            with self._pool.session(self._queries, "generic") as session:
                cursor = session.driver().execute(statement.encode(), params or None, prepare=False)
                return list(cursor.fetchall()) if cursor.description else []

        [(is_missing,)] = run("select to_regclass(?) is null", table)
        if is_missing:
            create = "; ".join([f"select pg_advisory_xact_lock({_KEY_VALUES_LOCK})", *schema("bytea")])
            revoke = web_api.revoke_sql(self._queries, ["rota_celery"])
            with self._pool.session(self._queries, "generic") as session:
                session.driver().execute(f"{create.replace('rota_celery', table)}; {revoke}".encode(), prepare=False)
        return SqlKeyValues(run)

    def read(self, query: str, params: Params) -> list[Row]:
        self.open()
        if query in _PAGED_READS and params["before"]:
            with self._pool.session(self._queries, "custom") as session:
                return session.send([("prefer_indexes", params), (query, params)])[1]
        self._ranges.update_for([(query, params)])
        with self._pool.session(self._queries, "custom" if query in _CUSTOM_PLAN_READS else "generic") as session:
            return session.send(self._ranges.adapt([(query, params)]))[0]

    def send(self, calls: Sequence[QueryCall], durable: bool = True) -> list[list[Row]]:
        if self._is_withdrawable:
            return self.transaction(lambda run: [run(*call) for call in calls], index_scans=True)
        self._ranges.update_for(calls)
        return self._run_with_retries(lambda session: session.send(self._ranges.adapt(calls), durable), plan_mode="generic")

    def transaction(self, func: Callable[[RunQuery], T], *, index_scans: bool = False) -> T:
        def attempt(session: Session) -> T:
            tx = Transaction(session, self._ranges.adapt, durable=True)
            result = func(tx)
            if self._is_withdrawable:
                tx.send([])  # a queued command may wait for the lock too
                check_not_withdrawn()
            tx.commit()
            return result

        return self._run_with_retries(attempt, plan_mode="generic" if index_scans else "custom")

    def rescue(self, func: Callable[[RunQuery], list[Lost]]) -> list[Lost]:
        def with_lock_timeout(run: RunQuery) -> list[Lost]:
            run("set_lock_timeout", {"timeout": _RESCUE_LOCK_TIMEOUT})
            return func(run)

        terminate_stalled(self.send)
        try:
            return self.transaction(with_lock_timeout)
        except StoreUnavailable as error:
            if isinstance(error.__cause__, psycopg.errors.LockNotAvailable):
                return []
            raise

    def fast_transaction(self, func: Callable[[Send, Send], T]) -> T:
        def attempt(session: Session) -> T:
            tx = Transaction(session, self._ranges.adapt, durable=False)
            result = func(tx.send, tx.send_and_commit)
            tx.commit()
            return result

        self._ranges.update()
        return self._run_with_retries(attempt, plan_mode="generic")

    def acquire_transfer_lock(self, lock: TransferLock) -> None:
        self._run_with_retries(lambda session: TransferLocker(session, self._pool.location).acquire(lock))

    def release_transfer_lock(self, lock: TransferLock) -> bool:
        return self._run_with_retries(lambda session: TransferLocker(session, self._pool.location).release(lock))

    def current_transfer_lock(self) -> TransferLock | None:
        found = self.read("transfer_lock", {"schema": self._queries.schema})
        if not found:
            return None
        return transfer_lock.from_json(found[0][0])

    def under_transfer_lock(self, lock_id: str, func: Callable[[RunQuery], T]) -> T:
        return self.transaction(lambda run: under_transfer_lock(run, self._queries.schema, lock_id, func))

    def write_groups(self) -> WriteGroups[Any]:
        return WriteGroups(SERVER_PATIENCE)

    def insert(self, jobs: Iterable[NewJob], now: Micros | None) -> list[Inserted]:
        if isinstance(jobs, list) and len(jobs) == 1:
            return self._insert_one(jobs[0], now)
        if isinstance(jobs, list) and fits_one_statement(jobs, max_jobs=_COPY_THRESHOLD - 1):
            return self._insert_in_one_statement(jobs, now)
        remaining = Peekable(jobs)
        first = remaining.chunk(_LOOKAHEAD)
        # There are more jobs than the lookahead has read.
        if (following := remaining.head) is not None:
            if isinstance(jobs, Sequence):
                return self._insert_sequence(jobs, now)
            # An iterator cannot be read twice, so this insert is not retried.
            return self._run_with_retries(
                lambda session: self._insert_many(session, chain(first, [following], remaining.rest), now), tries=1
            )
        if len(first) >= _COPY_THRESHOLD:
            return self._run_with_retries(lambda session: self._insert_many(session, first, now))
        if len(first) == 1:
            return self._insert_one(first[0], now)
        return self._insert_few(first, now) if first else []

    def set_idle(self, worker: str, asleep: bool, poll: Micros | None = None) -> None:
        record: QueryCall = ("set_idle", {"worker": worker, "asleep": asleep, "wake_channel": self._wake_channel, "poll": poll})
        self.idle_channel = None if poll is None else self._wake_channel
        if asleep:
            self.send([record], durable=False)
            return
        # The worker is now busy. It may be the only worker that was woken for the jobs that still wait in its queues, so it
        # passes that wake-up on to idle workers.
        _, has_wakeup_to_pass = self.send([record, ("has_wakeup_to_pass", {"worker": worker})], durable=False)
        if has_wakeup_to_pass:
            # Pass the wake-up on only after this worker is committed as busy. Otherwise two workers that become busy together
            # could pass their wake-ups to each other.
            queues_with_jobs = [queue for (queue,) in self.read("queues", {})]
            self.send([("pass_on_wakeup", {"worker": worker, "queues": queues_with_jobs})], durable=False)

    def idle_workers(self) -> frozenset[str]:
        return frozenset()

    def connect(self) -> Connection:
        self.open()
        wake_channel = self._wake_channel or f"{self._queries.channel}_{new_id().replace('-', '')}"  # sorts by age
        self._ranges.check_soon()
        if (listen_pool := self._listen_pool) is None:
            channel = PostgresChannel(self._pool, self._queries, wake_channel, self._ranges)
        else:
            channel = PostgresChannel(
                listen_pool, self._queries, wake_channel, self._ranges, verify=self._verify_same_database, notify=self._notify
            )
        channel.ignore(self._timer_covers)
        self._wake_channel = wake_channel if channel.wakes_one else None
        if self._auto_migrate:
            self._indexes.start()
        return channel

    def _timer_covers(self, payload: str) -> bool:
        """Return whether the worker may ignore a notification, because it will read its timers in time anyway.

        A numeric payload is the time of a new timer. The timer's job is already committed, so the next read will find it.
        """
        return self.timer is not None and payload.isdecimal() and int(payload) >= self.timer

    def watch(self) -> PostgresWatch:
        self.open()
        return PostgresWatch(self._pool, self._queries)

    def dialect(self) -> Dialect:
        return PostgresDialect(self._queries, self._pool.location, self.read, self._pool.address, self._opened, self._identity)

    def check_health(self) -> StoreHealth:
        return health.check(self.read, self.read_optional, self._queries)

    def _verify_same_database(self, listener: Session) -> None:
        """Raise unless a connection to `listen_url` reaches the store's database.

        During a failover, the two URLs may lead to different servers for a while.
        """
        params = {**self._schema_params(), "jobs_table": "rota_jobs"}
        [found] = listener.run("server_identity", params)
        [home] = self.read("server_identity", params)
        if not same_database(found, home):
            # If `listen_url` has worked before, the mismatch is probably temporary. Otherwise the URL is probably wrong.
            has_worked_before = self._wake_channel is not None
            error = StoreUnavailable if has_worked_before else ConfigError
            raise error(
                f"listen_url leads to {describe(found)}, but the store is in {describe(home)}: pass a direct URL of the "
                "store's own database, on the primary"
            )

    def _notify(self, channel: str) -> None:
        self.send([("notify_channel", {"name": channel})], durable=False)

    def _insert_one(self, job: NewJob, now: Micros | None) -> list[Inserted]:
        """Insert in one statement and one round trip. Only a skipped job needs a lookup."""
        if (call := insert_one_call(job, now, callers=False)) is None:
            return self._insert_few([job], now)
        [added] = self.send([call])
        if added:
            return [Inserted(job.id)]
        return self.transaction(lambda run: resolve_skipped(run, [job], now))

    def _insert_in_one_statement(self, jobs: list[NewJob], now: Micros | None) -> list[Inserted]:
        """Insert in one round trip. If an id is taken, a transaction checks whether it belongs to the same job."""
        query, params = rows.insert_call(jobs, now)
        try:
            self.send([(_STRICT[query], params)])
        except StoreError as error:
            # The strict query reports the id of an unfinished job as a duplicate, and the id of a finished job as a null.
            if not isinstance(error.__cause__, psycopg.errors.UniqueViolation | psycopg.errors.NotNullViolation):
                raise
            return self.transaction(lambda run: add(run, jobs, now))
        return all_inserted(jobs)

    def _insert_few(self, jobs: list[NewJob], now: Micros | None) -> list[Inserted]:
        if fits_one_statement(jobs):
            return self._insert_in_one_statement(jobs, now)
        linker = Linker(now)
        ordered = sorted(linker.detach(jobs), key=key_order)
        return self.transaction(
            lambda run: linker.link(run, restore_order(jobs, ordered, add_detached(run, ordered, now))),
            # Inserting an item of a batch may also run `start_full_batch`. Planning that query costs more than the insert, and
            # `index_scans` selects cached plans.
            index_scans=any(group_in(job.context) for job in jobs),
        )

    def _insert_sequence(self, jobs: Sequence[NewJob], now: Micros | None) -> list[Inserted]:
        """Insert a list or other `Sequence` in key order across all chunks. An iterator is sorted only within each chunk."""
        ordered = sorted(jobs, key=key_order) if any(job.key is not None for job in jobs) else None
        return self._run_with_retries(lambda session: self._insert_many(session, jobs, now, ordered))

    def _insert_many(
        self, session: Session, jobs: Iterable[NewJob], now: Micros | None, by_key: Sequence[NewJob] | None = None
    ) -> list[Inserted]:
        """Insert in chunks. If `by_key` is given, it has the jobs in the order in which to write them."""
        [[current_time]] = session.run("clock", {"now": now})
        with session.transaction():
            session.send([idle_timeout_call(durable=True)])
            results: list[Inserted] = []
            linker = Linker(current_time)
            remaining = Peekable(linker.detach(by_key or jobs))
            while (head := remaining.head) is not None:
                if can_copy(head):
                    results += all_inserted(copy(session, remaining, current_time))
                else:
                    chunk = remaining.chunk()
                    ordered = sorted(chunk, key=key_order)
                    results += restore_order(chunk, ordered, add_detached(session.run, ordered, current_time))
            session.run("notify_enqueued", {})
            if by_key:
                results = restore_order(list(jobs), by_key, results)
            results = linker.link(session.run, results)
            if self._is_withdrawable:
                check_not_withdrawn()
            return results

    def _run_with_retries(self, func: Callable[[Session], T], tries: int = _MAX_TRIES, plan_mode: PlanMode = "custom") -> T:
        """Run a transaction, and retry it after an error that leaves nothing changed and is likely to pass at once.

        Deadlocks and serialization failures are retried. A read-only error is retried only once, on a new connection: after a
        failover, an old connection may still lead to the former primary.
        """
        self.open()
        reconnected = False
        for tries_left in reversed(range(tries)):
            try:
                with self._pool.session(self._queries, plan_mode) as session:
                    session.lock_timeout = None if self._lock_timeout is None else self._lock_timeout()
                    return func(session)
            except StoreUnavailable as error:
                if not tries_left:
                    raise
                cause = error.__cause__
                if isinstance(cause, psycopg.errors.ReadOnlySqlTransaction) and not reconnected:
                    reconnected = True
                elif not isinstance(cause, psycopg.errors.DeadlockDetected | psycopg.errors.SerializationFailure):
                    raise
        raise AssertionError("unreachable")

    def _ensure_schema(self) -> None:
        """Make sure that the tables are compatible with this version of Rota."""
        if not self._is_compatible():
            self._upgrade()

    def _is_compatible(self) -> bool:
        # The first insert usually follows, and can reuse a connection with generic plans.
        with self._pool.session(self._queries, "generic") as session:
            params = {**self._schema_params(), "jobs_table": "rota_jobs"}
            [(has_tables, _)], [self._identity] = session.send([("tables", params), ("server_identity", params)])
            if not has_tables:
                return False
            if is_compatible(session.run, self.kind):
                return True
            [[is_hidden]] = session.run("migrations_hidden", params)
        if is_hidden:
            raise SchemaMismatch(
                f"in the schema {self._queries.schema!r} of {self.url} row-level security hides the rows of the store's "
                "tables from this user: disable it on Rota's tables, or give this user a policy that allows all their rows"
            )
        return False

    def _upgrade(self) -> None:
        """Migrate the tables, or raise an error that explains why this process cannot."""
        if not self._auto_migrate:
            raise self._schema_mismatch()
        try:
            self._migrate()
        except StoreError as error:
            if is_refusal(error):
                raise self._schema_mismatch() from error
            if isinstance(error.__cause__, psycopg.errors.ReadOnlySqlTransaction):  # may be temporary, as in a failover
                raise StoreUnavailable(f"{self._schema_mismatch()}, on the primary: this connection is read-only") from error
            raise

    def _schema_mismatch(self) -> SchemaMismatch:
        with self._pool.session(self._queries, "generic") as session:
            [(has_tables, _)] = session.run("tables", self._schema_params())
            where = f"the schema {self._queries.schema!r} of {self.url}"
            return mismatch_error(session.run if has_tables else None, self.kind, where)

    def _migrate(self, explicit: bool = False) -> list[str]:
        with self._pool.session(self._queries) as session:
            return Migrator(session, self._pool.location, explicit=explicit).run()

    def _schema_params(self) -> Params:
        return schema_params(self._queries)


def _portable(sql: str) -> str:
    """Turn on `standard_conforming_strings`, as `Migrator` does, so that backslashes mean the same in any session."""
    return f"set local standard_conforming_strings = on;\n\n{sql}" if "\\" in sql else sql
