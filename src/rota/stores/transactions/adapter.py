"""The connection adapter protocols, and helpers that run store steps on a caller's connection."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from enum import Enum, auto
from typing import TYPE_CHECKING, Any, Protocol, TypeVar, runtime_checkable
from weakref import ref

from rota.stores.base.dialect import Call, Dialect, Row, Statement, Steps

if TYPE_CHECKING:  # loaded by the first enqueue on a connection
    from rota.stores.transactions.uncommitted import Uncommitted

T = TypeVar("T")


class Activity(Enum):
    """What a caller's connection has yet to commit."""

    NONE = auto()
    OPEN = auto()
    """A transaction, which may have only read."""
    WRITTEN = auto()


@runtime_checkable
class ConnectionAdapter(Protocol):
    """Wraps a caller's synchronous connection. It never ends or alters a transaction that the caller opened.

    The dialect translates driver errors.
    """

    name: str
    """A description of the connection, for messages."""

    native: Any
    """The underlying connection, which identifies the connection lock. The caller's object may be a per-thread proxy."""

    @property
    def system(self) -> str:
        """The database system: `postgresql`, `sqlite` or another name."""
        ...

    def activity(self) -> Activity:
        """Return whether a transaction is open, without opening one."""
        ...

    def check(self, dialect: Dialect) -> None:
        """Verify that the connection is to the store's database, leaving no new transaction open. Raises `WrongDatabase`."""
        ...

    def run(self, steps: Steps[T], dialect: Dialect) -> T:
        """Run the steps in the caller's transaction.

        If none is open, they begin one, as the caller's own statements would. In autocommit mode they run in one transaction,
        which is then committed.
        """
        ...

    def follow(self, *, in_test: bool) -> Uncommitted | None:
        """Return the record of the transaction that `run` has just written in, or `None` if none is open or can be followed."""
        ...


class AsyncConnectionAdapter(Protocol):
    """The async variant of `ConnectionAdapter`."""

    name: str
    native: Any

    @property
    def system(self) -> str: ...

    async def aactivity(self) -> Activity: ...

    async def acheck(self, dialect: Dialect) -> None: ...

    async def arun(self, steps: Steps[T], dialect: Dialect) -> T: ...

    async def afollow(self, *, in_test: bool) -> Uncommitted | None: ...


def execute_steps(steps: Steps[T], dialect: Dialect, execute: Callable[[Statement], Sequence[Row]]) -> T:
    """Execute the statements that the steps yield and return their result. Errors are thrown into the generator."""
    try:
        call = next(steps)
        while True:
            try:
                results = [execute(statement) for statement in dialect.statements(*call)]
            except Exception as error:  # noqa: BLE001  # the steps handle it or raise it again
                call = steps.throw(error)
            else:
                call = steps.send(dialect.rows(call[0], results))
    except StopIteration as end:
        result: T = end.value
        return result


async def aexecute_steps(steps: Steps[T], dialect: Dialect, execute: Callable[[Statement], Awaitable[Sequence[Row]]]) -> T:
    try:
        call = next(steps)
        while True:
            try:
                results = [await execute(statement) for statement in dialect.statements(*call)]
            except Exception as error:  # noqa: BLE001
                call = steps.throw(error)
            else:
                call = steps.send(dialect.rows(call[0], results))
    except StopIteration as end:
        result: T = end.value
        return result


def in_utf8(steps: Steps[T], dialect: Dialect, connection: object) -> Steps[T]:
    """Let the steps send and read any text, whatever encoding the caller chose for the driver's connection."""
    convert: Callable[[Steps[T], object], Steps[T]] | None = getattr(dialect, "in_utf8", None)
    return steps if convert is None else convert(steps, connection)


def if_needed(check: Steps[None]) -> Steps[None] | None:
    """Return the steps of a check, or `None` if it has no query to run and so needs no transaction."""
    first = next(check, None)
    return None if first is None else _resumed(check, first)


def _resumed(steps: Steps[None], call: Call) -> Steps[None]:
    with suppress(StopIteration):
        while True:
            try:
                rows = yield call
            except Exception as error:  # noqa: BLE001  # the steps handle it or raise it again
                call = steps.throw(error)
            else:
                call = steps.send(rows)


def cache_key(connection: object) -> object | None:
    """Return the key under which a connection's check is cached: the connection, if it supports weak references."""
    try:
        ref(connection)
    except TypeError:
        return None
    return connection
