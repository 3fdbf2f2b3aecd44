"""`OpenTransaction`: one use of an `@app.transaction`, from the call of its function to the check that it has committed."""

from __future__ import annotations

import logging
import sys
import time
from collections.abc import Callable
from contextvars import ContextVar
from enum import Enum, auto
from typing import Any, Protocol
from weakref import WeakValueDictionary

from rota._utils.clock import monotonic
from rota._utils.loops import running_loop
from rota._utils.threads import call_blocking, sleep
from rota.codec import kind_and_message
from rota.errors import ConfigError, ResourceError, RotaError, StoreError, StoreUnavailable
from rota.model.control import Abandon, find_job_control
from rota.stores.base import Store
from rota.stores.base.dialect import postgres_state
from rota.stores.lazy import LazyStore
from rota.stores.sql.transactional import keeps_snapshot_queries
from rota.stores.transactions import adapter_for
from rota.stores.transactions.adapter import RowChanges, Watch
from rota.stores.transactions.declared import AfterCommit, DeclaredConnection
from rota.stores.transactions.deferred import Deferred
from rota.stores.transactions.inspection import Aborted, check_not_aborted, is_aborted, release_marker, session_of, set_marker
from rota.stores.transactions.turns import Turn
from rota.stores.transactions.unsupported import watch_unsupported
from rota.tasks.resources import busy
from rota.tasks.resources.abort import Abort
from rota.tasks.resources.kept import BusyConnection, busy_connections, kept_for_process, kept_for_thread
from rota.tasks.resources.shared_loop import run_sharing_loop
from rota.tasks.resources.work import Declared, Entered, Record, Work, too_late

log = logging.getLogger("rota")

_OUTAGE_SECONDS = 3600.0
"""Seconds for which the jobs of a committed transaction are resent to an unavailable store.

The time is long because a retry of the sending job would repeat the transaction's writes.
"""
_MAX_REJECTIONS = 8
"""How often a call is tried that the store rejects for an unknown reason. That takes about five seconds."""
_READ_ONLY = "25006"

_ending: ContextVar[object] = ContextVar("rota_ending_transaction", default=None)
"""Marks the context that ends a transaction and then runs the hooks. The work's other threads and tasks have older copies."""
_by_connection: WeakValueDictionary[int, OpenTransaction] = WeakValueDictionary()
"""The open transactions, by the `id` of their connection."""


class _Core(Protocol):
    @property
    def lazy_store(self) -> LazyStore: ...


class App(Protocol):
    """The app of a job that is sent."""

    eager: bool

    @property
    def _core(self) -> _Core: ...
    @property
    def store(self) -> Store: ...


class _State(Enum):
    OPEN = auto()
    ENDING = auto()
    COMMITTED = auto()
    FAILED = auto()


class OpenTransaction:
    """The transaction of one piece of work. The async methods never yield if the work is `blocking`."""

    def __init__(self, declared: Declared, work: Work, *, blocking: bool) -> None:
        self.name = f"the transaction {declared.name}"
        self.value: Any = None
        self.joins = False
        """Whether the store is in the transaction's database."""
        self._declared = declared
        self._work = work
        self._blocking = blocking
        self._may_await = False
        self._state = _State.OPEN
        self._ending_mark = object()
        self._store, self._test = work.attempt.transaction_store()
        self._in_test = self._test is not None or self._store is None or self._store.url.startswith("memory:")
        self._turn = Turn("" if self._store is None else self._store.url)
        self._entered: Entered | None = None
        self._connection: DeclaredConnection | None = None
        self._savepoint_adapter: object = None
        """The adapter, if the transaction began with the savepoint of `set_marker`."""
        self._watch = Watch()
        self._abort: Abort | None = None
        self._is_used_late: Callable[[], bool] | None = None
        self.late_changes: RowChanges | None = None
        self.is_a_steps = False
        self._connection_id = 0
        self._deferred = AfterCommit(self.name, self._watch, self._check_open)

    @property
    def is_open(self) -> bool:
        return self._state is _State.OPEN

    @property
    def locks_store(self) -> bool:
        """Whether the transaction keeps every worker from writing."""
        return self.is_open and self.joins and self._connection is not None and self._connection.system == "sqlite"

    def blocks(self, app: App) -> bool:
        return self.locks_store and self._store is not None and app.store.url == self._store.url

    async def open(self, manager: object, *, is_async: bool, may_await: bool) -> None:
        """Run the function up to its `yield`, and find out whether the store can join the transaction."""
        self._may_await = may_await
        try:
            for each in list(busy_connections):
                await self._wait_for_kept_connection(each)
            if self._takes_turns():
                await self._turn.wait(blocking=not may_await)
            if (watcher := self._work.watcher) is not None:
                await watcher.before_open(self._declared, blocking=not may_await)
            self._entered = await Entered.enter(manager, is_async=is_async)
            self.value = self._entered.value
            await self._begin(is_async=is_async)
            if watcher is not None:
                await watcher.opened(self._keeps_snapshot)
        except BaseException as error:
            await self.close(error, None)
            django_errors = sys.modules.get("django.core.exceptions")
            if isinstance(error, getattr(django_errors, "SynchronousOnlyOperation", ())):
                raise self._needs_sync_work() from error
            raise
        self._declared.is_elsewhere = not self.joins
        if not self._takes_turns():
            self._turn.end()
        is_on_sqlite = self._connection is not None and self._connection.system == "sqlite"
        self._abort = Abort(self.name, self._declared, self._work.attempt, self._watch, is_on_sqlite=is_on_sqlite)

    def interrupt(self) -> None:
        """Abort the transaction unless it ends soon. Any thread may call this."""
        if self._abort is not None:
            self._abort.request()

    def is_used_late(self) -> bool:
        """Return whether the work has left something uncommitted in its connection or objects since the commit."""
        return self._is_used_late is not None and self._connection_id not in _by_connection and self._is_used_late()

    def connection_for(self, app: App, given: object) -> object:
        """Return the connection for a job, message or signal of this app. `given` is the caller's choice, or `None`."""
        if given is not None and not (given is self.value and self.is_open and self._is_for(app)):
            return given
        if not self.is_open:
            has_ended = self._state is _State.FAILED or self._watch.has_ended()
            if self._state is _State.COMMITTED or (has_ended and _ending.get() is self._ending_mark):
                return None
            self._check_open()
        if self.joins and not app.eager:
            return self._connection
        return self._deferred

    def is_ending_here(self, declared: object) -> bool:
        """Return whether the caller is a callback just before the commit of `declared`. Raises after the commit."""
        if self._state is not _State.ENDING or _ending.get() is not self._ending_mark:
            return False
        if self._watch.has_ended():
            raise ResourceError(f"{self.name} has ended, so a callback after its commit needs a transaction of its own")
        return declared is self._declared

    async def close(self, error: BaseException | None, record: Record | None) -> None:
        """Write the record and let the transaction's function commit, or pass `error` to that function.

        Raises only an error other than `error`.
        """
        _ending.set(self._ending_mark)
        self._state = _State.ENDING
        try:
            if await self._end(error, record):
                self._state = _State.COMMITTED
                await self._after_commit(record)
        finally:
            if self._state is not _State.COMMITTED:
                self._state = _State.FAILED
            self._watch.close()
            if self._state is _State.FAILED:
                self._is_used_late = self.late_changes = None
            # An unclosed connection keeps its locks, so drop every reference.
            self.value = self._entered = self._connection = self._savepoint_adapter = None
            if self._abort is not None:
                self._abort.close()
            if self._work.watcher is not None:
                await self._work.watcher.closed(committed=self._state is _State.COMMITTED, blocking=not self._may_await)

    async def _keeps_snapshot(self) -> bool:
        if not self.joins or self._connection is None or self._store is None:
            return False
        return await self._connection.execute(self._store, keeps_snapshot_queries())

    async def _wait_for_kept_connection(self, interrupted: BusyConnection) -> None:
        """Do not call the function while it may get the connection of interrupted work.

        The job would fail, or with psycopg2 commit that work's writes.
        """
        if interrupted.transaction is not self._declared or interrupted.attempt is self._work.attempt:
            return
        if not any(each is interrupted.connection for each in kept_for_process() + kept_for_thread()):
            return  # it belongs to another thread
        for _ in busy.waiting(interrupted, self._work.attempt):
            if self._may_await:
                await sleep(busy.POLL_INTERVAL)
            elif running_loop() is None:
                time.sleep(busy.POLL_INTERVAL)  # noqa: ASYNC251  # no event loop runs in this thread
            else:
                break
        if interrupted in busy_connections:
            raise ResourceError(
                f"{self.name} cannot begin, because job {interrupted.attempt.job.id} was interrupted and still has the "
                "connection that a resource keeps: keep a pool in the resource instead"
            )

    def _takes_turns(self) -> bool:
        """Return whether the transaction must wait for the other transactions of this process.

        SQLite has one writer, and the sessions of a test that is rolled back share one connection.
        """
        if self._test is not None and not self._test.has_worker:
            return True
        return self._store is not None and self._store.url.startswith("sqlite:") and not self._declared.is_elsewhere

    async def _begin(self, *, is_async: bool) -> None:
        """Check the yielded connection, begin and watch its transaction, and set `joins`."""
        if self.value is None:
            raise ResourceError(f"{self.name} yields nothing: yield its connection or session")
        try:
            adapter = adapter_for(self.value)
        except ConfigError:  # Rota can still wait for its commit
            self._watch = watch_unsupported(self.value)
            return
        connection = DeclaredConnection(adapter, self.name, self._check_open)
        if not (connection.blocking or is_async):
            raise ResourceError(f"{self.name} yields {adapter.name}: make its function async")
        if adapter.name == "a Django connection" and not self._blocking:
            raise self._needs_sync_work()
        if _by_connection.setdefault(id(connection.native), self) is not self:
            raise ResourceError(
                f"{self.name} yields a connection that another job or step is using, whose commit would include these writes: "
                "open a connection in the function, or take one from a pool"
            )
        self._connection = connection
        self._connection_id = id(connection.native)
        if (watch := await connection.begin()) is None:
            raise ResourceError(
                f"{self.name} yields {adapter.name} that commits each statement: yield it inside a transaction, such as "
                "`with connection.transaction():` or Django's `with atomic():`, and not from an AUTOCOMMIT engine"
            )
        self._watch = watch
        self._deferred = AfterCommit(self.name, watch, self._check_open)
        watch.before_commit = self._refuse_early_commit
        self.joins = self._store is not None and await connection.join(self._store)
        if await set_marker(adapter):
            self._savepoint_adapter = adapter

    def _needs_sync_work(self) -> ResourceError:
        return ResourceError(
            f"{self.name} uses Django's connection, whose transactions are synchronous and belong to one thread: use it in a "
            "task or step that is not async, and not through sync_to_async"
        )

    def _log_guarantee(self) -> None:
        """Log each guarantee once. Only the end of the work shows which connections a session uses."""
        level = logging.WARNING
        if not self.joins:
            why = "is not in the store's database" if self._connection else f"yields an unsupported {type(self.value).__name__}"
            guarantee = (
                f"{why}, so its writes happen at least once: jobs, messages and signals are stored after its commit, and a "
                "crash before the work is recorded repeats the work"
            )
        elif self._watch.has_other_connections():
            guarantee = (
                "uses a second connection, where its writes happen at least once: they commit first, and a failure before the "
                "commit in the store's database repeats them"
            )
        else:
            level = logging.INFO
            guarantee = (
                "is in the store's database, so its writes happen exactly once on the connection that it yields. That does "
                "not cover any other connection"
            )
        if not self._in_test and guarantee not in self._declared.announced:
            self._declared.announced.add(guarantee)
            log.log(level, "%s %s", self.name, guarantee)

    def _is_for(self, app: App) -> bool:
        """Return whether this object handles what `app` sends with the yielded connection as an explicit argument.

        Another app, such as an outbox, may have its store in this database although the job's app does not.
        """
        return self.joins or app.eager or (app._core.lazy_store.is_open and app.store is self._store)

    def _check_open(self) -> None:
        if not (self.is_open or (self._state is _State.ENDING and _ending.get() is self._ending_mark)):
            raise too_late(f"nothing can be sent in {self.name}")

    def _refuse_early_commit(self) -> None:
        if self.is_open:
            self._work.fail(
                Abandon(
                    f"{self.name} must commit together with the record of its task or step: remove the call of commit(), and "
                    "commit in the transaction's function. To commit in parts, make each part a step"
                )
            )

    async def _end(self, error: BaseException | None, record: Record | None) -> bool:
        """Write the record and run the transaction's function to its end. Return whether there was no error."""
        failure = None
        try:
            await self._before_exit(error, record)
        except BaseException as raised:  # noqa: BLE001  # raised below
            error = failure = raised
        aborted = None
        if self._abort is not None:
            if not self._blocking and (cancellation := await self._abort.prepare_withdrawal()) is not None:
                error = failure = cancellation
            aborted = self._abort.withdraw()
        error = error or aborted
        if self._connection is not None:
            _by_connection.pop(id(self._connection.native), None)
        if error is not None and not self.joins:
            self._state = _State.FAILED
        was_open = not self._watch.has_ended()
        try:
            if self._entered is not None:
                await self._entered.exit(error, self.name)
        except Exception as raised:
            if aborted is None:  # otherwise its rollback has found the connection gone
                if error is not None or self.joins:  # the record shows whether it has committed
                    raise
                self._raise_unless_committed(raised)
        finally:
            self._turn.end()
        if error is not None and was_open and self._watch.has_committed():
            problem = f"{self.name} committed in spite of the error {kind_and_message(error)}"
            self._work.fail(Abandon(f"{problem}: commit only if its `yield` raises nothing, and not in `finally`"))
        if aborted is not None and isinstance(error, Exception) and find_job_control(error) is None:
            self._work.fail(aborted)
        if failure is not None:
            raise failure
        return error is None

    def _raise_unless_committed(self, error: Exception) -> None:
        """Raise the function's error, but only log an error that followed the commit: the jobs must still be stored."""
        if self._watch.has_committed():
            log.error("%s has committed, and then raised %s", self.name, kind_and_message(error), exc_info=error)
            return
        if self._deferred.pending_callbacks() and not self._watch.is_discarded():
            error.add_note(f"{self.name} may have committed, and nothing that was sent in it is stored: a retry must send it")
        raise error

    async def _before_exit(self, error: BaseException | None, record: Record | None) -> None:
        """Unless there is an error, check that the transaction can commit, and write the record."""
        if (connection := self._connection) is not None:
            async with connection.locked():  # a branch may be in the middle of an enqueue
                pass
        if error is not None:
            return
        blocking = self._blocking or (self.joins and connection is not None and connection.blocking)
        try:
            self._check_intact()
            self._deferred.drop_rolled_back()
            if connection is not None:
                await connection.flush()  # before the record, which locks the job
                await self._check_not_restarted()
                if not self.joins:
                    await check_not_aborted(self.value, blocking=connection.blocking)
            self._log_guarantee()
            self._is_used_late = self._watch.late_use()
            self.late_changes = self._watch.late_changes()
            if record is not None:
                await record.before_commit(blocking=blocking, joins=self.joins)
                if self.joins and connection is not None and self._store is not None:
                    await connection.execute(self._store, record.queries())
        except Exception as raised:
            if isinstance(raised, StoreError) and postgres_state(raised) == _READ_ONLY:
                raise ResourceError(
                    f"{self.name} is read-only, so Rota cannot record the work in it: for work that only reads, declare a "
                    "function with @app.resource(per='job') instead. Otherwise connect to the primary"
                ) from raised
            if not is_aborted(raised):
                raise
            raise ResourceError(f"{self.name} cannot commit, because {Aborted.why}") from None

    def _check_intact(self) -> None:
        """Raise if the transaction has failed, or if the task or step has ended the transaction itself."""
        if self._watch.has_failed():
            raise Aborted
        if not self._watch.has_ended():
            return
        problem = f"{self.name} was {{}} before its task or step returned, but only the transaction's function may end it"
        remedy = "remove the call of {}, or the `with` block that makes it. To undo some writes, use a savepoint"
        if self._watch.is_discarded():
            self._work.fail(ResourceError(f"{problem.format('rolled back')}: {remedy.format('rollback() or close()')}"))
        # A retry would repeat the writes that are committed.
        self._work.fail(Abandon(f"{problem.format('committed')}: {remedy.format('commit()')}"))

    async def _check_not_restarted(self) -> None:
        if self._savepoint_adapter is not None and not await release_marker(self._savepoint_adapter):
            problem = (
                f"{self.name} ended before its task or step returned, through a SQL statement or an error that makes the "
                "database roll back, such as a deadlock: let such an error propagate"
            )
            self._work.fail(Abandon(problem) if self.joins else ResourceError(problem))  # it may have committed

    async def _after_commit(self, record: Record | None) -> None:
        """Verify that the function has really committed, and then send the deferred jobs, messages and signals."""
        is_left_open = self._watch.is_left_open()
        if is_left_open and self._connection is not None and session_of(self._connection.native) is None:
            self._is_used_late = None  # the transaction of a test would count as a new one
        if is_left_open and self.joins and self._test is not None and self._watch.transaction is not None:
            self._test.join_transaction(self._watch.transaction)  # it was a savepoint in the test's transaction
        is_lost = self._watch.is_discarded()
        if self.joins and record is not None and not is_lost:
            # The store of a test that is rolled back uses this connection, which may be tied to this thread.
            in_place = self._blocking or (is_left_open and self._connection is not None and self._connection.blocking)
            is_lost = not await call_blocking(record.is_stored, in_place=in_place)
        elif is_left_open and not self._in_test:
            is_lost = True
        if is_lost:
            self._state = _State.FAILED
            self._work.fail(
                ResourceError(
                    f"{self.name} ended without a commit, so its writes are discarded: commit after the `yield`, or yield "
                    "inside a block that commits, such as `with Session.begin() as session:`"
                )
            )
        if calls := self._deferred.committed():
            if self._blocking:
                self._send(calls)
            else:
                await run_sharing_loop(lambda: self._send(calls))

    def _send(self, calls: list[Callable[[], object]]) -> None:
        """Make the calls that were deferred until the commit.

        A call that the store refuses fails the job for good: a retry that finds its writes done would hide the loss.
        """
        give_up_at = monotonic() + _OUTAGE_SECONDS
        refusals = []
        for call in calls:
            try:
                self._send_one(call, give_up_at)
            except StoreUnavailable:
                raise
            except RotaError as error:
                refusals.append(kind_and_message(error))
        if refusals:
            self._work.fail(Abandon(f"{self.name} has committed, but the store refused a part of what it sent: {refusals[0]}"))

    def _send_one(self, call: Callable[[], object], give_up_at: float) -> None:
        delay = 0.05
        rejections = 0
        while True:
            try:
                if isinstance(call, Deferred):
                    call.run()
                else:
                    call()
                return
            except StoreUnavailable as error:
                if error.for_good or self._work.attempt.interrupted or monotonic() >= give_up_at:
                    error.add_note(f"{self.name} has committed, so a retry repeats its writes")
                    raise
            except StoreError:
                rejections += 1
                if rejections == _MAX_REJECTIONS:
                    raise
            time.sleep(delay)
            delay = min(2 * delay, 1.0)
