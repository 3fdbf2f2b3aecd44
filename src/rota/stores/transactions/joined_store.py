"""A view of a SQL store that runs every operation in the caller's open transaction: for tests, and for changes to jobs."""

from __future__ import annotations

import threading
from collections.abc import Callable, Collection, Coroutine, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar, cast

from rota._utils.clock import Micros
from rota._utils.loops import running_loop
from rota.errors import ConfigError, NotSupported, StoreError
from rota.model import Changed, Edit, Inserted, Lost, NewJob, State, Transition
from rota.model.lasting_keys import LastingKey
from rota.model.limits import KeySize
from rota.model.states import TRANSITIONS
from rota.rules.limits.sizes import Size
from rota.stores.base import Store
from rota.stores.base.dialect import Dialect, Params, Queries, QueryCall, Row, Statement
from rota.stores.base.waiter import Waiter
from rota.stores.shared.chunks import chunked
from rota.stores.sql.database import Database, RunQuery, Send
from rota.stores.sql.dependencies.links import Linker
from rota.stores.sql.insert import add_detached
from rota.stores.sql.rows import as_json
from rota.stores.sql.store import SqlStore
from rota.stores.sql.transactional import lock_queries
from rota.stores.sqlite.database import run_call
from rota.stores.sqlite.queries import Cursor
from rota.stores.transactions import achecked_dialect, any_adapter, checked_dialect
from rota.stores.transactions.adapter import Activity, TwoWayAdapter
from rota.stores.transactions.uncommitted import Observer, Uncommitted

if TYPE_CHECKING:
    import asyncio

T = TypeVar("T")


class CannotJoin(Exception):
    """Jobs cannot be changed on this connection, although it leads to the store's database."""


def store_for_changes(
    store: Store,
    connection: object,
    loop: asyncio.AbstractEventLoop | None,
    cancel_running: Callable[[list[str]], None],
    observer: Observer | None,
) -> Store:
    """Return a view of `store` that changes jobs inside the connection's transaction. This function blocks.

    If the connection commits each statement, return `store` itself. On Postgres the view does not change running jobs. To
    cancel running jobs, the view calls `cancel_running` with their ids.

    Raises `WrongDatabase` or `NotSupported` if the store is not in the connection's database. Raises `CannotJoin` if the
    connection cannot be used for another reason.
    """
    adapter = any_adapter(connection)
    if not _is_async(adapter):
        checked_dialect(store, adapter)
    elif loop is None or loop is running_loop():
        raise CannotJoin("a blocking call cannot use an async connection: await the async variant, such as acancel")
    else:
        _run_on(loop, achecked_dialect(store, adapter))
    if not isinstance(store, SqlStore):
        raise NotSupported(f"the store {store.url} cannot change jobs in your transaction")
    view = _ChangingStore(store, lambda: connection, loop)
    view.cancel_running = cancel_running
    view.observer = observer
    return cast(Store, view) if view.begin() else store


class JoinedStore(SqlStore):
    """A store whose operations run on the caller's connection. It owns no connection, so it needs no closing.

    `loop` is the event loop of an async connection.
    """

    def __init__(self, store: SqlStore, connection: Callable[[], Any], loop: asyncio.AbstractEventLoop | None) -> None:
        self._store = store
        self._joined = _JoinedDatabase(store, connection, loop)
        super().__init__(cast(Database, self._joined))

    def dialect(self) -> Dialect:
        return self._store.dialect()

    def waiter(self, id: str) -> Waiter:
        return self._store.waiter(id)

    @contextmanager
    def around_job(self, is_open: Callable[[], bool]) -> Iterator[None]:
        """Keep the transaction usable after a job's database error. On Postgres, such an error fails the whole transaction.

        `is_open` returns whether the transaction is still open.

        The query `mark` sets a savepoint before the job, and `back_to_mark` rolls back to it. The savepoint is never released,
        because the release would also end any later savepoint that the job's session still uses.
        """
        database = self._joined
        if database.kind != "postgres":
            yield
            return
        savepoint_before_job = database.savepoint()
        database.read("mark", {})
        yield
        try:
            if is_open():
                # Any query would do: it raises if the job has left the transaction in a failed state.
                database.read("needs", {})
        except StoreError:
            # If the job has left a SQLAlchemy savepoint open, roll that one back, so that SQLAlchemy knows of the rollback.
            savepoint = database.savepoint()
            job_left_savepoint = savepoint not in (None, savepoint_before_job)
            if job_left_savepoint:
                database.on_connection(savepoint.rollback)
            else:
                database.run("back_to_mark")


class _HasRunningJobs(Exception):
    """Rolls a change back to its savepoint."""


class _ChangingStore(JoinedStore):
    """The view that `store_for_changes` returns. It notes each change, so that one that is never committed is reported."""

    cancel_running: Callable[[list[str]], None]
    observer: Observer | None

    def change(
        self, move: Transition, ids: Sequence[str], now: Micros | None = None, only: Collection[State] = ()
    ) -> list[Changed]:
        changed, running = self._except_running(partial(super().change, move, now=now, only=only), ids)
        # `only` lists the states in which a job may be changed. If it is empty, any state will do.
        if running and move is Transition.CANCEL and (not only or State.RUNNING in only):
            self.cancel_running(running)
        self._note_jobs(move, [each.id for each in changed if each.after != each.before])
        return changed

    def edit(self, edit: Edit, ids: Sequence[str], now: Micros | None = None, only: Collection[State] = ()) -> list[Changed]:
        changed, _ = self._except_running(partial(super().edit, edit, now=now, only=only), ids)
        states = set(TRANSITIONS[Transition.EDIT]).intersection(only or State)
        self._note_jobs(Transition.EDIT, [each.id for each in changed if each.before in states])
        return changed

    def set_limit(self, name: str, size: Size | None, now: Micros | None = None) -> None:
        super().set_limit(name, size, now)
        self._note(f"the change of the limit {name!r}", ("overrides", {}))

    def set_key_sizes(self, sizes: Sequence[KeySize], now: Micros | None = None) -> None:
        super().set_key_sizes(sizes, now)
        if sizes:
            entries = as_json([(each.name, each.key) for each in sizes])
            self._note(f"the change of the limit {sizes[0].name!r}", ("find_key_sizes", {"entries": entries}))

    def delete_key(self, key: LastingKey) -> None:
        super().delete_key(key)
        self._note(f"the release of a key of {key.task}", ("find_keys", {"entries": as_json([key.name]), "now": 0}))

    def _note_jobs(self, move: Transition, ids: Sequence[str]) -> None:
        if ids:
            self._note(f"a change to jobs ({move})", ("get", {"ids": ids[:1]}))

    def _note(self, subject: str, probe: QueryCall) -> None:
        if (transaction := self._joined.follow(in_test=self.observer is not None)) is not None:
            transaction.add_change(subject, probe, self.dialect(), self.observer)

    def _except_running(
        self, change: Callable[[Sequence[str]], list[Changed]], ids: Sequence[str]
    ) -> tuple[list[Changed], list[str]]:
        """Apply `change`, and return the result for each id and the ids of the running jobs that were left out.

        On Postgres, a change that finds running jobs is rolled back and repeated without them. Otherwise the caller's
        transaction would keep a running job locked. The job's worker would wait for that lock and record no other outcome.
        """
        running: dict[str, Changed] = {}

        def try_change(_: RunQuery) -> dict[str, Changed]:
            remaining_ids = [id for id in ids if id not in running]
            results = {each.id: each for each in change(remaining_ids)}
            newly_running = {id: each for id, each in results.items() if each.before is State.RUNNING}
            if newly_running and self._joined.kind == "postgres":
                running.update(newly_running)
                raise _HasRunningJobs
            return results | running

        # Each try that is rolled back adds jobs to `running`, so a try eventually finds no more and returns.
        while True:
            with suppress(_HasRunningJobs):
                results = self._joined.transaction(try_change)
                return [results[id] for id in ids], list(running)

    def begin(self) -> bool:
        """Run a first query, which begins a transaction if none is open. Return whether the transaction stays open.

        On SQLite the query takes the write lock. On Postgres the query checks that the connection's role may change jobs.
        """
        database = self._joined
        dialect = self.dialect()
        if database.kind == "sqlite":
            database.run_queries(lock_queries(), dialect)
        else:
            _, may_change = database.run_queries(dialect.may("rota_jobs"), dialect)  # type: ignore[attr-defined]
            if not may_change:
                raise CannotJoin("the connection's role may not change Rota's tables: grant it update and delete on them")
        return database.is_in_transaction()

    def _resize(self, writes: Sequence[QueryCall], batches: Sequence[Sequence[tuple[str, str]]], now: Micros | None) -> None:
        """Let a worker recheck the held jobs. A recheck here would lock their partitions, for which every claim may wait."""
        self._resize_without_recheck(writes, batches)

    def _after_change(self, now: Micros | None) -> None:
        """Let a worker update the changed jobs' followers. Updating them here would lock them until the caller commits."""
        self._joined.read("notify_enqueued", {})


class _JoinedDatabase:
    """A `Database` that runs its queries on the caller's connection, with a savepoint in place of each transaction.

    All other attributes are delegated to the store's own database.
    """

    def __init__(self, store: SqlStore, connection: Callable[[], Any], loop: asyncio.AbstractEventLoop | None) -> None:
        self._database = store._database
        self._dialect = store.dialect()
        self._connection = connection
        self._loop = loop
        self._lock = threading.RLock()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._database, name)

    def read(self, query: str, params: Params) -> list[Row]:
        """Run any named query, even one that writes. On Postgres, the dialect's own statements surround the query."""
        if self.kind == "sqlite":
            # `run_call` needs only a cursor's `run` method, which this class has.
            return run_call(cast(Cursor, self), query, params)
        queries: Queries[list[Row]] = self._dialect.wrap(_one(query, {**params, "durable": True}))  # type: ignore[attr-defined]
        return self.run_queries(queries, self._dialect)

    def run(self, query: str, params: Params | None = None, part: slice | None = None) -> list[Row]:
        """Run a query's statements, or a part of them, like SQLite's `Cursor`. Unlike `read`, add no other statements."""
        dialect = self._dialect if part is None else cast(Dialect, _Part(self._dialect, part))
        return self.run_queries(_one(query, params or {}), dialect)

    def send(self, calls: Sequence[QueryCall], durable: bool = True) -> list[list[Row]]:
        return self.transaction(lambda run: [run(*call) for call in calls])

    def transaction(self, func: Callable[[RunQuery], T], *, index_scans: bool = False) -> T:
        self._check_may_block()
        with self._lock:
            # `mark` sets a savepoint, `back_to_mark` rolls back to it, and `unmark` releases it.
            self.run("mark")
            try:
                result = func(self.read)
            except Exception:
                self.run("back_to_mark")
                self.run("unmark")
                raise
            self.run("unmark")
            return result

    def rescue(self, func: Callable[[RunQuery], list[Lost]]) -> list[Lost]:
        return self.transaction(func)

    def fast_transaction(self, func: Callable[[Send, Send], T]) -> T:
        def send(calls: Sequence[QueryCall]) -> list[list[Row]]:
            return [self.read(*call) for call in calls]

        # The second argument of `func` normally sends queries and commits. Here the caller commits, so it only sends.
        return self.transaction(lambda _: func(send, send))

    def insert(self, jobs: Iterable[NewJob], now: Micros | None) -> list[Inserted]:
        linker = Linker(now)
        chunks = list(chunked(linker.detach(jobs)))
        return self.transaction(
            lambda run: linker.link(run, [each for chunk in chunks for each in add_detached(run, chunk, now)])
        )

    def is_in_transaction(self) -> bool:
        adapter = any_adapter(self._connection())
        if isinstance(adapter, TwoWayAdapter):
            return True
        activity = self._on_loop(adapter.aactivity) if _is_async(adapter) else adapter.activity()
        return activity is not Activity.NONE

    def follow(self, *, in_test: bool) -> Uncommitted | None:
        adapter = any_adapter(self._connection())
        if _is_async(adapter):
            return cast("Uncommitted | None", self._on_loop(partial(adapter.afollow, in_test=in_test)))
        return cast("Uncommitted | None", self.on_connection(partial(adapter.follow, in_test=in_test)))

    def savepoint(self) -> Any:
        """Return the innermost savepoint of a SQLAlchemy connection, or `None` for another driver."""
        connection = self._connection()
        return connection.get_nested_transaction() if hasattr(connection, "get_nested_transaction") else None

    def on_connection(self, call: Callable[[], T]) -> T:
        """Make a blocking call to the connection. An async SQLAlchemy connection needs a greenlet on its event loop."""
        if not self._is_async():
            return call()
        from sqlalchemy.util import greenlet_spawn

        return self._on_loop(partial(greenlet_spawn, call))

    def run_queries(self, queries: Queries[T], dialect: Dialect) -> T:
        self._check_may_block()
        adapter = any_adapter(self._connection())
        with self._lock:
            if not _is_async(adapter):
                return cast(T, self.on_connection(partial(adapter.run, queries, dialect)))
            return cast(T, self._on_loop(partial(adapter.arun, queries, dialect)))

    def _on_loop(self, call: Callable[[], Coroutine[Any, Any, T]]) -> T:
        assert self._loop is not None
        return _run_on(self._loop, call())

    def _is_async(self) -> bool:
        """Return whether the driver is async. A SQLAlchemy `Connection` has a sync adapter even if its driver is async."""
        connection = self._connection()
        if _is_async(any_adapter(connection)):
            return True
        return bool(getattr(getattr(connection, "dialect", None), "is_async", False))

    def _check_may_block(self) -> None:
        """Raise unless the connection is synchronous, or its event loop runs in another thread."""
        if not self._is_async():
            return
        if self._loop is None or self._loop is running_loop() or not self._loop.is_running():
            raise ConfigError(
                "this test's jobs are not committed yet, and a blocking call cannot reach them through their async connection: "
                "await the async variant, such as aassert_enqueued, adrain, aenqueue or job.arefresh()"
            )


class _Part:
    """A SQLite dialect that runs a slice of a query's statements. A slice without the first statement returns no rows."""

    def __init__(self, dialect: Dialect, part: slice) -> None:
        self._dialect = dialect
        self._part = part
        self._count = 0
        self.meaning = dialect.meaning

    def statements(self, query: str, params: Params) -> list[Statement]:
        statements = self._dialect.statements(query, params)
        self._count = len(statements)
        return statements[self._part]

    def rows(self, query: str, answers: Sequence[Sequence[Row]]) -> list[Row]:
        if self._part.start:
            return []
        # The dialect expects a result for each statement of the query, including those that did not run.
        padding: list[Sequence[Row]] = [[]] * (self._count - len(answers))
        return self._dialect.rows(query, [*answers, *padding])


def _is_async(adapter: object) -> bool:
    return not hasattr(adapter, "check")


def _one(query: str, params: Params) -> Queries[list[Row]]:
    return (yield query, params)


def _run_on(loop: asyncio.AbstractEventLoop, call: Coroutine[Any, Any, T]) -> T:
    import asyncio  # a worker imports this module, and may have no async task

    return asyncio.run_coroutine_threadsafe(call, loop).result()
