"""The SQLite and in-memory stores: `open_sqlite`, `open_memory` and their `Database` implementation."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import Any, TypeVar
from urllib.parse import unquote, urlsplit

from rota._utils.clock import Duration, Micros, machine_now
from rota.errors import ConfigError, NotSupported
from rota.model import Inserted, Lost, Migration, NewJob, StoreHealth, StoreWarning, TransferLock
from rota.stores.base.dialect import Dialect, Params, QueryCall, Row
from rota.stores.base.key_values import KeyValues
from rota.stores.shared.chunks import chunked
from rota.stores.shared.options import flag, seconds
from rota.stores.shared.write_groups import WriteGroups
from rota.stores.sql import migrate as sql_migrate
from rota.stores.sql.database import Connection, RunQuery, Send
from rota.stores.sql.dependencies.links import Linker
from rota.stores.sql.insert import add_detached, insert_one_call, resolve_skipped
from rota.stores.sql.key_values import SqlKeyValues, schema
from rota.stores.sql.store import SqlStore
from rota.stores.sqlite import filesystem, transfer_lock
from rota.stores.sqlite.channel import CommitWatch, DirectChannel, MemoryWatch, Watch
from rota.stores.sqlite.claims import FIRST_HELD, FIRST_QUEUED, first_held, first_queued, without_paused
from rota.stores.sqlite.dialect import SqliteDialect
from rota.stores.sqlite.engine import Engine, FileEngine
from rota.stores.sqlite.handover import run_handover
from rota.stores.sqlite.memory import MemoryEngine
from rota.stores.sqlite.queries import Cursor
from rota.stores.sqlite.watch import SqliteWatch

T = TypeVar("T")


def open_sqlite(
    url: str, *, journal: str = "wal", network: str = "warn", migrate: bool = True, patience: Duration = 30.0
) -> SqlStore:
    """Return the store for `sqlite:///relative.db` or `sqlite:////absolute.db`, without opening the file yet.

    - `journal`: `"wal"` uses a write-ahead log and `"delete"` a rollback journal. `"kept"` keeps the mode of a file that
      already has Rota's tables. All processes that use a file at the same time must agree on it.
    - `network`: `"refuse"` raises `ConfigError`, instead of warning, if the file is on a network or shared file system, where
      SQLite's locks are unreliable.
    - `migrate`: if `False`, missing or outdated tables raise `SchemaMismatch` instead of being migrated.
    - `patience`: the busy timeout, which is how many seconds a write waits for other processes.

    Rota uses `synchronous=full` with a write-ahead log, and `synchronous=extra` with `journal="delete"`. On macOS it also sets
    `fullfsync`.

    Raises `ConfigError`, naming the path, if the file is not writable.
    """
    path = _path(url)
    flag("migrate", migrate)
    patience = seconds("patience", patience, least=0)
    if journal not in {"wal", "delete", "kept"}:
        raise ConfigError(f"journal={journal!r} is invalid: use 'wal', 'delete' or 'kept'")
    if network not in {"warn", "refuse"}:
        raise ConfigError(f"network={network!r} is invalid: use 'warn' or 'refuse'")
    filesystem.check_writable(path)
    warning = filesystem.warning(path)
    if warning and network == "refuse":
        raise ConfigError(warning)
    warnings = {StoreWarning.NETWORK_FILE_SYSTEM: warning} if warning else {}
    return SqlStore(SqliteDatabase(url, FileEngine(path, journal, patience), warnings, migrate))


def open_memory(url: str = "memory://") -> SqlStore:
    """Return a new in-memory store, for tests and experiments. Its jobs are lost when it and all its clones are closed."""
    if url.rstrip("/") not in {"memory:", "memory"}:
        raise ConfigError(f"{url!r} is invalid: memory stores have no names and are never shared, so write memory://")
    return SqlStore(SqliteDatabase("memory://", MemoryEngine(), {}, auto_migrate=True))


_GROUP_PATIENCE = 1.0
"""The most seconds that a group of writes waits for the previous one. It is long, because writes cannot overlap anyway."""
_NO_RETURNING = {"insert_one": "insert_one_no_returning", "insert_item": "insert_item_no_returning"}
"""Maps each query that inserts a single job to its faster variant, which has no `returning` clause."""


class SqliteDatabase:
    """A `Database` whose clones share one engine. All threads use one write connection, as SQLite allows one writer."""

    scans_dead_rows = False
    idle_channel: str | None = None
    reads_before_locking = True
    kind = "sqlite"

    def __init__(self, url: str, engine: Engine, warnings: dict[StoreWarning, str], auto_migrate: bool) -> None:
        self.url = url
        self._engine = engine
        self._warnings = warnings
        self._auto_migrate = auto_migrate
        self._idle: set[str] = set()
        self._uses_engine = False

    def open(self) -> None:
        self._ready(self._auto_migrate)

    def close(self) -> None:
        if self._uses_engine:
            self._uses_engine = False
            self._engine.users -= 1
            if not self._engine.users:
                self._engine.close()

    def clone(self) -> SqliteDatabase:
        self.open()
        clone = SqliteDatabase(self.url, self._engine, self._warnings, self._auto_migrate)
        clone._idle = self._idle
        return clone

    def migrate(self) -> list[str]:
        ran = self._ready(auto_migrate=True)  # creates missing tables

        def write(cursor: Cursor) -> list[str]:
            restored = sql_migrate.restore_tables(cursor.run, cursor.script, self.kind)
            return restored + sql_migrate.migrate(cursor.run, cursor.script, self.kind)

        return ran + self._engine.write(write, durable=True)

    def pending(self) -> list[Migration]:
        return self._engine.pending()

    def exists(self) -> bool:
        return self._engine.exists()

    def schema(self) -> list[tuple[str, str]]:
        return sql_migrate.script(self.kind)

    def key_values(self) -> KeyValues:
        def run(statement: str, *params: object) -> list[Any]:
            def execute(cursor: Cursor) -> list[Any]:
                return cursor.execute(statement, params)

            self.open()  # reopens the file after a fork or its replacement
            if statement.startswith("select"):
                return self._engine.read_transaction(execute)
            return self._engine.write(execute, durable=True)

        if not run("select 1 from sqlite_master where name = 'celery_expiry'"):
            for statement in schema("blob"):
                run(statement)
        return SqlKeyValues(run)

    def read(self, query: str, params: Params) -> list[Row]:
        self.open()
        return self._engine.read(query, params)

    def send(self, calls: Sequence[QueryCall], durable: bool = True) -> list[list[Row]]:
        self.open()
        return self._engine.write(lambda cursor: [run_call(cursor, query, params) for query, params in calls], durable)

    def transaction(self, func: Callable[[RunQuery], T], *, index_scans: bool = False) -> T:
        self.open()
        return self._engine.write(lambda cursor: func(cursor.run), durable=True)

    def rescue(self, func: Callable[[RunQuery], list[Lost]]) -> list[Lost]:
        # This is an ordinary transaction, because SQLite has no way to break the file lock of a frozen process.
        return self.transaction(func)

    def fast_transaction(self, func: Callable[[Send, Send], T]) -> T:
        def run_all(cursor: Cursor) -> T:
            def send(calls: Sequence[QueryCall]) -> list[list[Row]]:
                return [run_call(cursor, query, params) for query, params in calls]

            # `func` takes two senders, of which the second may also commit. Here the engine commits after `func` returns.
            return func(send, send)

        self.open()
        return self._engine.write(run_all, durable=False)

    def acquire_transfer_lock(self, lock: TransferLock) -> None:
        self.open()
        self._engine.write(lambda cursor: transfer_lock.acquire(cursor, lock), durable=True)

    def release_transfer_lock(self, lock: TransferLock) -> bool:
        self.open()
        return self._engine.write(lambda cursor: transfer_lock.release(cursor, lock), durable=True)

    def current_transfer_lock(self) -> TransferLock | None:
        if not self.read("has_transfer_lock", {}):
            return None
        return self._engine.read_transaction(lambda cursor: transfer_lock.current(cursor.run))

    def under_transfer_lock(self, lock_id: str, func: Callable[[RunQuery], T]) -> T:
        self.open()
        return self._engine.write(lambda cursor: transfer_lock.under_transfer_lock(cursor, lock_id, func), durable=True)

    def write_groups(self) -> WriteGroups[Any]:
        return WriteGroups(_GROUP_PATIENCE, self._may_share_write)

    def _may_share_write(self) -> bool:
        # A commit in memory is not worth sharing. A thread inside a write would wait for a group that waits for its lock.
        return isinstance(self._engine, FileEngine) and not self._engine.is_writer

    def insert(self, jobs: Iterable[NewJob], now: Micros | None) -> list[Inserted]:
        current_time = machine_now() if now is None else now
        if isinstance(jobs, list) and len(jobs) == 1:
            call = insert_one_call(jobs[0], current_time, callers=False)
            if call:
                return self._insert_one(jobs[0], call, current_time)
        linker = Linker(current_time)
        chunks = chunked(linker.detach(jobs))
        first = next(chunks, None)
        if first is None:
            return []

        def write(run: RunQuery) -> list[Inserted]:
            results = add_detached(run, first, current_time)
            for chunk in chunks:
                results += add_detached(run, chunk, current_time)
            return linker.link(run, results)

        return self.transaction(write)

    def _ready(self, auto_migrate: bool) -> list[str]:
        if not self._uses_engine:
            self._uses_engine = True
            self._engine.users += 1
        return self._engine.ready(auto_migrate)

    def _insert_one(self, job: NewJob, call: QueryCall, current_time: Micros) -> list[Inserted]:
        """Insert one job without encoding it as JSON. A second query is needed only if the insert skips the job."""
        self.open()
        query, params = call
        added = self._engine.write_one(_NO_RETURNING[query], params)
        if added:
            return [Inserted(job.id)]
        return self.transaction(lambda run: resolve_skipped(run, [job], current_time))

    def set_idle(self, worker: str, asleep: bool) -> None:
        """Keep the idle flag in memory. Watches see every commit anyway, and storing the flag would only wake other workers."""
        if asleep:
            self._idle.add(worker)
        else:
            self._idle.discard(worker)

    def idle_workers(self) -> frozenset[str]:
        return frozenset(self._idle)

    def connect(self) -> Connection:
        return DirectChannel(self.send, self._engine.read, self._watch_commits())

    def watch(self) -> SqliteWatch:
        return SqliteWatch(self.read, self._watch_commits())

    def _watch_commits(self) -> Watch:
        self.open()
        if isinstance(self._engine, FileEngine):
            return CommitWatch(self._engine.version, self._engine.path)
        assert isinstance(self._engine, MemoryEngine)
        return MemoryWatch(self._engine.commits)

    def dialect(self) -> Dialect:
        if not isinstance(self._engine, FileEngine):
            raise NotSupported(
                "the store memory:// cannot be reached through your connection: enqueue without one, or use a store in the "
                "connection's own database (for the pytest fixture rota_app, override rota_url)"
            )
        return SqliteDialect(str(self._engine.path), lambda: self.read("files", {}))

    def check_health(self) -> StoreHealth:
        self.open()
        warnings, facts = self._engine.health()
        [[tables]] = self.read("version", {})
        return StoreHealth.named(machine_now(), self._warnings | warnings, facts | {"tables": tables})


def run_call(cursor: Cursor, query: str, params: Params) -> list[Row]:
    """Run a named query, including those that SQLite implements with several queries."""
    if query == "hand_over":
        return run_handover(cursor.run, without_paused(cursor, params))
    if query in FIRST_HELD:
        return first_held(cursor, query, params)
    if query in FIRST_QUEUED:
        return first_queued(cursor, query, params)
    return cursor.run(query, params)


def _path(url: str) -> Path:
    invalid = ConfigError(f"{url!r} names no file: write sqlite:///relative.db or sqlite:////absolute/path.db")
    try:
        parts = urlsplit(url)
    except ValueError as error:  # a bracket in the host part
        raise invalid from error
    has_three_slashes = url.partition(":")[2].startswith("///")  # with fewer, the path would lose its first letter
    if has_three_slashes and parts.fragment:
        raise ConfigError("the SQLite URL has a #, which starts a comment or fragment: remove it, or write %23 in a file name")
    if not has_three_slashes or parts.netloc or parts.query or parts.fragment or not parts.path.strip("/"):
        raise invalid
    if parts.path == "/:memory:":
        raise ConfigError("'sqlite:///:memory:' is not supported: for an in-memory store, write memory://")
    path = Path(unquote(parts.path[1:]))
    has_unopened_quote = url.endswith(('"', "'")) and url.count(url[-1]) % 2
    if has_unopened_quote and not path.exists():
        raise ConfigError("the SQLite URL ends with a quote that was not opened: remove it")
    return path
