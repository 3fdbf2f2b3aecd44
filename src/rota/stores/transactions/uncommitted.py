"""Follows the jobs, messages, signals and changes in a caller's transaction, and reports any that are discarded by accident.

There are two kinds of accident. One is the commit of a failed transaction. The other is a transaction that ends with no commit,
no explicit rollback and no exception in flight. The first kind raises. The second gets only a warning: a close is a legal way
to discard a transaction, and frameworks skip their other cleanup if a close raises.

No driver has an event that tells a rollback from a close. So the adapters override `rollback` and `close` with
`class_swap.observe`, only on the objects that carry jobs.
"""

from __future__ import annotations

import logging
import os
import sys
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from typing import Any, Protocol
from weakref import WeakKeyDictionary, ref

from rota._utils.ids import new_id
from rota._utils.modules import imported_module
from rota.errors import ConfigError
from rota.stores.base.dialect import Dialect, Queries, QueryCall

log = logging.getLogger("rota")

_MAX_CALLS = 100
"""How many of a transaction's latest writes are remembered."""
_LIBRARIES = frozenset({"rota", "asyncio", "contextlib", "asgiref", "concurrent", "threading"})
"""The packages whose frames lie between an insert and the line that enqueued."""
_NO_COMMIT = "its transaction ended without a commit: commit after that call, or call rollback() if you mean to discard it"
_FAILED = (
    "a statement in its transaction failed, so PostgreSQL turned the commit into a rollback: run a statement whose error you "
    "catch in a savepoint, such as session.begin_nested() or connection.transaction()"
)
_IN_ERROR = 3
"""libpq's status of a failed transaction."""

Stored = tuple[str, str | None, int]
"""Identifies a job as `(id, None, 0)`, or a link as `(job id, name, number)`. A message or signal is stored as a link.

What a change has written is `(its id, None, a hash of its rows)`.
"""

DELIBERATE = object()
"""The cause of a close that is meant to discard every job."""

tearing_down = False
"""Set while a test is torn down. Its fixtures close their connections in order to discard what the test wrote."""


class Observer(Protocol):
    """A test's view of the transactions in which its app enqueues."""

    has_worker: bool

    def enqueued(self, transaction: Uncommitted, ids: Sequence[str]) -> None: ...
    def changed(self, transaction: Uncommitted, probe: QueryCall) -> None: ...
    def discarded(self, message: str) -> None: ...

    def join_transaction(self, transaction: Uncommitted) -> None:
        """Move the app's store into this open transaction."""
        ...

    def join_only(self) -> None:
        """Move the app's store into the open transaction that has jobs, if there is exactly one."""
        ...

    def join_for(self, ids: Sequence[str]) -> None:
        """Move the app's store into the transaction that has one of these jobs, if any has."""
        ...

    def has(self, id: str) -> bool:
        """Return whether this job waits for the commit of the transaction that the store has joined."""
        ...


@dataclass(slots=True)
class Write:
    """One call that added jobs, a message, a signal or a change to a transaction."""

    subject: str
    """The jobs' task, or a description of the message, signal or change."""
    id: str
    """The id of the first job, or of the recipient. A change has one of its own."""
    link: str | None
    """The stored name of the message or signal."""
    line: str
    dialect: Dialect
    observer: Observer | None
    savepoint: object = None
    handling: tuple[object, ...] = ()
    """Identifies the exceptions that were being handled when the write was made."""
    probe: QueryCall | None = None
    """For a change, a query whose rows show it."""

    def is_accident(self, cause: object) -> bool:
        """Return whether a close with this cause discards the write by accident.

        `cause` is a result of `close_cause`. A close with no cause is an accident. So is a close whose exception was already
        being handled when the write was made.
        """
        return cause is None or cause in self.handling

    def __str__(self) -> str:
        if self.probe is not None:
            return f"{self.subject}, made at {self.line},"
        if self.link is None:
            return f"job {self.id} ({self.subject}), enqueued at {self.line},"
        return f"{self.subject} to job {self.id}, sent at {self.line},"


class Uncommitted:
    """Rota's writes in one transaction."""

    def __init__(self, connection: Callable[[], Any], is_open: Callable[[Any], bool]) -> None:
        self.connection = connection
        """Returns the connection, or `None` once it has been collected."""
        self.calls: deque[Write] = deque(maxlen=_MAX_CALLS)
        """The latest writes, oldest first."""
        self.savepoint: object = None
        """Identifies the savepoint to which the next enqueue belongs."""
        self.ended = False
        self.is_discarded = False
        """Whether the transaction is known to have ended with a rollback or a close."""
        self.is_committed = False
        """Whether the database is known to have confirmed the commit."""
        self.is_joined_by_test = False
        """Whether a test tracks the transaction, and calls `release` at teardown."""
        self.is_declared = False
        """Whether it is that of an `@app.transaction`, which fails its job for an accident with an error of its own."""
        self.before_commit: Callable[[], None] | None = None
        """Called just before SQLAlchemy commits. The callback prevents the commit by raising."""
        self._is_open = is_open
        self._pid = os.getpid()

    def is_open(self) -> bool:
        """Return whether the transaction may still be open.

        If the transaction ended unnoticed, a later transaction on the same connection is mistaken for it.
        """
        if self.ended or self._pid != os.getpid():
            return False
        connection = self.connection()
        if connection is None:
            return False
        with suppress(Exception):  # each driver has its own error for a closed connection
            return self._is_open(connection)
        return False

    def add(self, task: str, ids: Sequence[str], dialect: Dialect, observer: Observer | None) -> None:
        self._add(task, ids[0], None, dialect, observer)
        if observer is not None:
            observer.enqueued(self, ids)

    def add_link(self, subject: str, job: str, link: str, dialect: Dialect, observer: Observer | None) -> None:
        """Note a message or a signal."""
        self._add(subject, job, link, dialect, observer)
        if observer is not None:
            observer.enqueued(self, ())

    def add_change(self, subject: str, probe: QueryCall, dialect: Dialect, observer: Observer | None) -> None:
        """Note a change to a limit, a key, a schedule or jobs. `probe` reads the rows that it has changed."""
        self._add(subject, new_id(), None, dialect, observer, probe)
        if observer is not None:
            observer.changed(self, probe)

    def _add(
        self,
        subject: str,
        id: str,
        link: str | None,
        dialect: Dialect,
        observer: Observer | None,
        probe: QueryCall | None = None,
    ) -> None:
        self.calls.append(
            Write(
                subject=subject,
                id=id,
                link=link,
                line=_calling_line(),
                dialect=dialect,
                observer=observer,
                savepoint=self.savepoint,
                handling=_handled_exceptions(),
                probe=probe,
            )
        )
        if imported_module("flask", "g", "got_request_exception", "request_finished"):
            _watch_flask()

    def end(self, *, discarded: bool = False) -> None:
        if discarded and not self.ended:
            self.is_discarded = True
        self.ended = True
        self.calls.clear()

    def release(self) -> None:
        """Drop a strong reference to the connection. Only a connection that supports no weak references is held that way."""
        if not isinstance(self.connection, ref):
            self.connection = lambda: None

    def abandon(self, cause: object = None) -> None:
        """End the transaction because its connection is gone, and report the writes that were discarded by accident."""
        if self._pid == os.getpid():  # a forked child ends none of its parent's transactions
            report(write for write in self.calls if write.is_accident(cause))
        self.end(discarded=True)

    def visible_queries(self) -> Queries[set[Stored]]:
        """Yield queries, and return the remembered jobs, messages, signals and changes that the connection can see.

        Messages and signals are looked up by job and name, so the result includes earlier ones with the same name.
        """
        ids = [write.id for write in self.calls if write.link is None and write.probe is None]
        jobs = yield "get", {"ids": ids}
        seen: set[Stored] = {(id, None, 0) for id, *_ in jobs}
        for job, link in {(write.id, write.link) for write in self.calls if write.link is not None}:
            links = yield "wait_links", {"job_id": job, "name": link}
            seen.update((job, link, number) for number, _ in links)
        for write in self.calls:
            if write.probe is not None:
                rows = yield write.probe
                seen.add((write.id, None, hash(frozenset(map(repr, rows)))))
        return seen

    def report_among(self, discarded: set[Stored], cause: object) -> None:
        """Report the writes that are among `discarded`, and for which a close with this cause is an accident."""
        discarded_keys = {(job, link) for job, link, _ in discarded}
        report(write for write in self.calls if (write.id, write.link) in discarded_keys and write.is_accident(cause))

    def failed_commit(self, cause: object) -> ConfigError | None:
        """Return the error for the commit of a failed transaction. `cause` is a result of `close_cause`.

        The writes are logged instead if the error would mask an exception in flight, or that of an `@app.transaction`.
        """
        if cause is None and self.calls and not self.is_declared:
            lines = [f"{write} was discarded because {_FAILED}" for write in _last_of_each_line(self.calls)]
            return ConfigError("\n".join(lines))
        report(self.calls, _FAILED, logging.ERROR)
        return None


open_transactions: WeakKeyDictionary[Any, Uncommitted] = WeakKeyDictionary()
"""The transaction of each connection. A pool, a driver or the garbage collector may end a transaction unnoticed."""


def forget(connection: object, *, discarded: bool = False) -> None:
    """Stop following the connection's transaction, which has ended or is about to end.

    Pass `discarded=True` just before a rollback. If the transaction is no longer open, it may have committed unnoticed, so it
    is not marked as discarded.
    """
    if (transaction := open_transactions.pop(connection, None)) is not None:
        transaction.end(discarded=discarded and transaction.is_open())


def has_failed(driver_connection: object) -> bool | None:
    """Return whether a Postgres transaction has failed, or `None` if the driver does not show that."""
    status = getattr(getattr(driver_connection, "info", None), "transaction_status", None)
    return None if status is None else bool(status == _IN_ERROR)


def report(calls: Iterable[Write], reason: str = _NO_COMMIT, level: int = logging.WARNING) -> None:
    """Log that these writes were discarded."""
    for write in _last_of_each_line(calls):
        message = f"{write} was discarded because {reason}"
        log.log(level, "%s", message)
        if write.observer is not None:
            write.observer.discarded(message)


def _last_of_each_line(calls: Iterable[Write]) -> Iterable[Write]:
    """Return one write for each subject and calling line of source code."""
    return {(write.subject, write.line): write for write in calls}.values()


def close_cause() -> object:
    """Return what may excuse a close at this point: `DELIBERATE`, the identity of an exception, or `None`."""
    if tearing_down or _flask_request_failed():
        return DELIBERATE
    error = sys.exception()
    if error is None or isinstance(error, GeneratorExit):
        return None
    return _identity(error)


def _handled_exceptions() -> tuple[object, ...]:
    found: list[object] = []
    error = sys.exception()
    while error is not None:
        identity = _identity(error)
        if identity in found:  # the chain has a cycle
            break
        found.append(identity)
        error = error.__context__
    return tuple(found)


def _identity(error: BaseException) -> object:
    """Return a value that identifies an exception without keeping the exception alive.

    An exception has no weak references, and a strong one would keep its frames' connections open. A later exception may get the
    same address, so the value includes where the exception was caught.
    """
    traceback = error.__traceback__
    caught_at = None if traceback is None else (id(traceback.tb_frame), traceback.tb_lasti)
    return id(error), type(error), caught_at


def _calling_line() -> str:
    """Return the file and line of the innermost frame that is outside `_LIBRARIES`. A helper thread has none."""
    frame = sys._getframe(1)
    while str(frame.f_globals.get("__name__")).partition(".")[0] in _LIBRARIES:
        if frame.f_back is None:
            return "an unknown line"
        frame = frame.f_back
    return f"{frame.f_code.co_filename}:{frame.f_lineno}"


@cache
def _watch_flask() -> None:
    """Note failed requests, because Flask turns a request's exception into a response before the teardown."""
    flask = sys.modules["flask"]

    def note(_: object, response: Any = None, **__: object) -> None:
        flask.g._rota_failed = response is None or response.status_code >= 400

    with suppress(RuntimeError):  # before Flask 2.3, signals need an optional package
        flask.got_request_exception.connect(note, weak=False)
        flask.request_finished.connect(note, weak=False)


def _flask_request_failed() -> bool:
    flask = imported_module("flask", "g", "has_app_context")
    return flask is not None and flask.has_app_context() and flask.g.get("_rota_failed", False)
