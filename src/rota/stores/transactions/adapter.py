"""The connection adapter protocols, and helpers that run a store's queries on a caller's connection."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from contextlib import ExitStack, suppress
from enum import Enum, auto
from typing import TYPE_CHECKING, Any, NamedTuple, NoReturn, Protocol, TypeVar, runtime_checkable
from weakref import ref

from rota.stores.base.dialect import Dialect, Queries, QueryCall, Row, Statement, WrongDatabase

if TYPE_CHECKING:  # loaded by the first enqueue on a connection
    from rota.stores.transactions.uncommitted import Uncommitted

T = TypeVar("T")
# A hook that raises, in order to reject a statement of an aborted transaction.
Refuse = Callable[..., NoReturn]


class Activity(Enum):
    """What a caller's connection has yet to commit."""

    NONE = auto()
    """Nothing."""
    OPEN = auto()
    """A transaction, which may have only read."""
    WRITTEN = auto()
    """A transaction that is known to have writes."""


@runtime_checkable
class ConnectionAdapter(Protocol):
    """Wraps a caller's synchronous connection. An adapter never ends or alters a transaction that the caller opened.

    The dialect translates driver errors.
    """

    name: str
    """A description of the connection, for messages."""

    native: Any
    """The underlying connection, which is the key for `connection_lock`.

    It may differ from the object that the caller passed, which can be a per-thread proxy.
    """

    @property
    def system(self) -> str:
        """The database system: `postgresql`, `sqlite` or another name."""
        ...

    def activity(self) -> Activity:
        """Return what the connection has yet to commit, without opening a transaction."""
        ...

    def check(self, dialect: Dialect) -> None:
        """Verify that the connection is to the store's database, leaving no new transaction open. Raises `WrongDatabase`."""
        ...

    def run(self, queries: Queries[T], dialect: Dialect) -> T:
        """Run the queries in the caller's transaction.

        If no transaction is open, this method begins one, as the caller's own statements would. The caller commits that
        transaction, except in autocommit mode, where this method commits it after the last query.
        """
        ...

    def follow(self, *, in_test: bool) -> Uncommitted | None:
        """Return the record of the transaction that `run` has just written in, or `None`.

        `None` means that no transaction is open, or that Rota cannot observe the transaction. `in_test` is true if a test
        observes the app's enqueues. Only the sqlite3 adapter depends on it.
        """
        ...

    def begin(self) -> Watch | None:
        """Begin a transaction unless one is open, and observe it. Return `None` if the connection commits each statement."""
        ...


class AsyncConnectionAdapter(Protocol):
    """The async variant of `ConnectionAdapter`."""

    name: str
    native: Any

    @property
    def system(self) -> str: ...

    async def aactivity(self) -> Activity: ...

    async def acheck(self, dialect: Dialect) -> None: ...

    async def arun(self, queries: Queries[T], dialect: Dialect) -> T: ...

    async def afollow(self, *, in_test: bool) -> Uncommitted | None: ...

    async def abegin(self) -> Watch | None: ...


class TwoWayAdapter:
    """The base class for the connection of an `@app.transaction`.

    Such a connection needs no separate adapter: it acts as one itself, for both sync and async calls.
    """

    name: str
    native: Any


class Deferring(TwoWayAdapter):
    """Represents a transaction that no store can write in. A write, such as an enqueue, is deferred with `after_commit`.

    Deferring has no async variant and may block, so an async call runs its blocking variant in a thread.
    """

    @property
    def system(self) -> str:
        return "another database"

    def check(self, dialect: Dialect) -> None:
        raise WrongDatabase(f"{self.name} is not in the store's database")

    def activity(self) -> Activity:
        return Activity.OPEN

    def after_commit(self, call: Callable[[], object]) -> None:
        raise NotImplementedError


class RowChanges(NamedTuple):
    written: set[object]
    """The identities of the rows whose objects the transaction has changed."""
    unsaved: Callable[[], set[object]]
    """Returns those of its objects with a column that was changed since the commit."""


class Watch:
    """Observes the transaction of an `@app.transaction`. Only `abort` does I/O.

    Drivers' adapters subclass it. The base class also serves an unknown driver, about whose transaction it reports nothing.
    """

    def __init__(self, transaction: Uncommitted | None = None) -> None:
        self.transaction = transaction
        if transaction is not None:
            transaction.is_declared = True
        self.before_commit: Callable[[], None] = lambda: None
        """Called if the driver announces a commit. The callback prevents the commit by raising."""

    def has_ended(self) -> bool:
        return self.transaction is not None and not self.transaction.is_open()

    def has_committed(self) -> bool:
        """Return whether the database is known to have confirmed the commit."""
        return self.transaction is not None and self.transaction.is_committed

    def has_failed(self) -> bool:
        """Return whether it is known that the transaction can only roll back."""
        return False

    def is_discarded(self) -> bool:
        """Return whether the transaction is known to have ended without a commit."""
        return self.transaction is not None and self.transaction.is_discarded

    def is_left_open(self) -> bool:
        """Return whether the connection is still in the observed transaction.

        An open transaction is no proof by itself, because a pool may have given the connection to another thread.
        """
        return self.transaction is not None and self.transaction.is_open() and not self.transaction.ended

    def savepoint(self) -> Callable[[], bool]:
        """Return a function that tells after the commit whether the savepoints that are open now were kept."""
        return lambda: True

    def has_other_connections(self) -> bool:
        """Return whether the transaction includes further connections, which commit first."""
        return False

    def late_changes(self) -> RowChanges | None:
        """Like `late_use`, for the columns of an ORM's objects."""
        return None

    def late_use(self) -> Callable[[], bool]:
        """Return a function that reports whether the job's code used the connection after the commit without committing again.

        Call this method just before the commit, and the returned function afterwards.
        """
        return lambda: False

    def driver_connection(self) -> object | None:
        """Return the driver's connection that `abort` would drop.

        Return `None` if there is none, or if a library such as SQLAlchemy manages the connection and would reconnect.
        """
        return None

    def guard_cancel(self, undo: ExitStack) -> None:
        """Keep the cancellation of a query from freezing the process, until `undo` closes. Call this before the work starts."""

    def abort(self, refuse: Refuse, undo: ExitStack) -> bool:
        """From another thread, end the transaction and its running query. Return whether that was possible.

        Some libraries would run later statements in a new transaction. For those, `refuse` is installed as a hook that rejects
        each statement, until `undo` closes.
        """
        return False

    def close(self) -> None:
        """Stop observing."""


def execute_queries(queries: Queries[T], dialect: Dialect, execute: Callable[[Statement], Sequence[Row]]) -> T:
    """Run each query that the generator yields, and return the generator's result. Errors are thrown into the generator.

    The dialect turns one query into one or more statements.
    """
    try:
        call = next(queries)
        while True:
            try:
                results = [execute(statement) for statement in dialect.statements(*call)]
            except Exception as error:  # noqa: BLE001  # the generator handles it or raises it again
                call = queries.throw(error)
            else:
                call = queries.send(dialect.rows(call[0], results))
    except StopIteration as end:
        result: T = end.value
        return result


async def aexecute_queries(
    queries: Queries[T], dialect: Dialect, execute: Callable[[Statement], Awaitable[Sequence[Row]]]
) -> T:
    try:
        call = next(queries)
        while True:
            try:
                results = [await execute(statement) for statement in dialect.statements(*call)]
            except Exception as error:  # noqa: BLE001
                call = queries.throw(error)
            else:
                call = queries.send(dialect.rows(call[0], results))
    except StopIteration as end:
        result: T = end.value
        return result


def in_utf8(queries: Queries[T], dialect: Dialect, connection: object) -> Queries[T]:
    """Let the queries send and read any text, whatever encoding the caller chose for the driver's connection."""
    convert: Callable[[Queries[T], object], Queries[T]] | None = getattr(dialect, "in_utf8", None)
    return queries if convert is None else convert(queries, connection)


def if_needed(check: Queries[None]) -> Queries[None] | None:
    """Return the queries of a check, or `None` if the check has no query to run and so needs no transaction."""
    first = next(check, None)
    return None if first is None else _resumed(check, first)


# Continues a generator whose first call, `call`, has already been taken from it.
def _resumed(queries: Queries[None], call: QueryCall) -> Queries[None]:
    with suppress(StopIteration):
        while True:
            try:
                rows = yield call
            except Exception as error:  # noqa: BLE001  # the generator handles it or raises it again
                call = queries.throw(error)
            else:
                call = queries.send(rows)


def cache_key(connection: object) -> object | None:
    """Return the key under which a connection's check is cached: the connection, if it supports weak references."""
    try:
        ref(connection)
    except TypeError:
        return None
    return connection
