"""The interface between `SqlStore` and a database: named queries, run in transactions."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Sequence
from typing import Any, Protocol, TypeVar

from rota._utils.clock import Micros
from rota._utils.wakeup import Wakeup
from rota.model import Inserted, Lost, Migration, NewJob, StoreHealth, TransferLock
from rota.stores.base.dialect import Command, Dialect, Params, Queries, QueryCall, Row
from rota.stores.base.key_values import KeyValues
from rota.stores.shared.waiters import JobWatch
from rota.stores.shared.write_groups import WriteGroups

T = TypeVar("T")


RunQuery = Callable[[str, Params], list[Row]]
"""Runs a named query inside the current transaction, and returns its rows."""


Send = Callable[[Sequence[QueryCall]], list[list[Row]]]
"""Runs several named queries in one round trip, inside the current transaction."""


class PipelinedRun(ABC):
    """A `RunQuery` for which each query costs a round trip, and which can save those of commands."""

    @abstractmethod
    def __call__(self, query: str, params: Params, /) -> list[Row]: ...

    @abstractmethod
    def queue(self, command: Command) -> None:
        """Send the command ahead of the next query or of the commit, in the same round trip."""


def execute(run: RunQuery, query: str, params: Params) -> None:
    """Run a query whose rows nobody reads, as a `Command`. Do not change `params` afterwards."""
    if isinstance(run, PipelinedRun):
        run.queue(Command(query, params))
    else:
        run(query, params)


def run_queries(run: RunQuery, queries: Queries[T]) -> T:
    """Run each query that `queries` yields, send the rows back into the generator, and return the generator's result."""
    try:
        call = next(queries)
        while True:
            if isinstance(call, Command):
                execute(run, *call)
                call = queries.send([])
            else:
                call = queries.send(run(*call))
    except StopIteration as stop:
        result: T = stop.value
        return result


class Connection(Protocol):
    """The database side of a `rota.stores.base.WorkerChannel`. Owned by one thread."""

    ahead: int
    """See `WorkerChannel.ahead`."""
    wakes_one: bool
    """Whether a new job may wake only this worker, and none of the other idle workers."""

    def send(self, calls: Sequence[QueryCall], durable: bool) -> None:
        """Send the calls as one transaction. Results arrive later, in the order of the transactions."""
        ...

    def poll(self) -> list[list[Row]] | None:
        """Return the results of the oldest transaction, or `None` if they have not arrived. Raises if it failed."""
        ...

    def wait(self, timeout: float, wakeup: Wakeup, on_notify: Sequence[QueryCall]) -> bool:
        """See `WorkerChannel.wait`. On a notification, `on_notify` is sent immediately and not durably."""
        ...

    def close(self) -> None: ...


class Database(Protocol):
    """A database that runs the named queries. It is thread-safe and raises `StoreError`s."""

    url: str
    kind: str
    """Selects the queries and migrations: `sqlite` or `postgres`."""
    reads_before_locking: bool
    """Whether to check for work with a read first, because a write would lock out other processes."""
    scans_dead_rows: bool
    """Whether a claim scans the index entries of deleted jobs for as long as some transaction might still see them."""
    idle_channel: str | None
    """The Postgres LISTEN channel of this store's worker, while that worker is idle and may leave timers to other workers."""

    def open(self) -> None: ...

    def close(self) -> None: ...

    def clone(self) -> Database: ...

    def migrate(self) -> list[str]: ...

    def pending(self) -> list[Migration]: ...

    def exists(self) -> bool: ...

    def schema(self) -> list[tuple[str, str]]: ...

    def read(self, query: str, params: Params) -> list[Row]:
        """Run one read-only query."""
        ...

    def send(self, calls: Sequence[QueryCall], durable: bool = True) -> list[list[Row]]:
        """Run the calls as one transaction in one round trip. If not `durable`, a power failure may undo the commit."""
        ...

    def transaction(self, func: Callable[[RunQuery], T], *, index_scans: bool = False) -> T:
        """Run `func` in a transaction. The transaction may be retried, so `func` must have no other side effects.

        With `index_scans`, the queries use indexes whatever the planner's statistics say.
        """
        ...

    def rescue(self, func: Callable[[RunQuery], list[Lost]]) -> list[Lost]:
        """Like `transaction`, for rescuing the jobs of workers that may be frozen while they hold row locks.

        If it can, the database aborts transactions that have stalled for long. If another transaction is still in the way, this
        method returns no jobs rather than wait, because the caller has its own lease to renew.
        """
        ...

    def fast_transaction(self, func: Callable[[Send, Send], T]) -> T:
        """Like `transaction`, for frequent work that needs only index scans.

        `func` gets two functions, `send` and `commit`. Both send queries, and `commit` then commits the transaction. A power
        failure may undo the whole transaction.
        """
        ...

    def acquire_transfer_lock(self, lock: TransferLock) -> None: ...

    def release_transfer_lock(self, lock: TransferLock) -> bool: ...

    def current_transfer_lock(self) -> TransferLock | None: ...

    def under_transfer_lock(self, lock_id: str, func: Callable[[RunQuery], T]) -> T:
        """Like `transaction`, but `func` may write despite the transfer lock with this id."""
        ...

    def insert(self, jobs: Iterable[NewJob], now: Micros | None) -> list[Inserted]: ...

    def write_groups(self) -> WriteGroups[Any]:
        """Return new groups for one kind of write."""
        ...

    def set_idle(self, worker: str, asleep: bool) -> None: ...

    def idle_workers(self) -> frozenset[str]:
        """Return this process's idle workers, if the database itself does not record which workers are idle."""
        ...

    def connect(self) -> Connection: ...

    def key_values(self) -> KeyValues:
        """Return the store of keys and values, and create its table if that is missing."""
        ...

    def watch(self) -> JobWatch: ...

    def dialect(self) -> Dialect: ...

    def check_health(self) -> StoreHealth: ...
