"""Sends named queries as one transaction in libpq's pipeline mode, and reads their results later.

libpq is driven directly (see "Pipeline Mode" in the Postgres manual) because psycopg cannot wait on the socket and on a
worker's wake-up together. This also lets a worker send the next transaction before it has read the results of the last, and
avoids psycopg's cursors, which make up a good part of the cost of a single insert or claim.
"""

from __future__ import annotations

import select
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from weakref import WeakSet

import psycopg
from psycopg import pq
from psycopg.adapt import Transformer
from psycopg.errors import error_from_result

from rota._utils.fork import in_every_child
from rota._utils.wakeup import ready
from rota.stores.base.dialect import QueryCall, Row
from rota.stores.postgres.connection import Connection
from rota.stores.postgres.errors import NoReply
from rota.stores.postgres.jit import JIT_OFF, POOLED_SETTINGS, SIMPLE_QUERIES
from rota.stores.postgres.queries import Query, QueryCatalog

_DONE = pq.ExecStatus.PIPELINE_SYNC
_ROWS = pq.ExecStatus.TUPLES_OK
_NO_ROWS = pq.ExecStatus.COMMAND_OK
_SKIPPED = pq.ExecStatus.PIPELINE_ABORTED

_ASYNC_COMMIT_QUERIES = frozenset(
    form + query for form in ("", "plain_") for query in ("claim", "claim_merged", "claim_in_ranges", "claim_merged_in_ranges")
) | {"plain_claim_status"}
"""Queries that turn off `synchronous_commit` themselves."""
_ASYNC_COMMIT: QueryCall = ("async_commit", {})
_SETTINGS = frozenset({"async_commit", "idle_timeout", "async_commit_idle_timeout", JIT_OFF})
"""Queries that only change a setting for their transaction. Their results are discarded."""
_PIPELINES: WeakSet[Pipeline] = WeakSet()
"""This process's connections, which a forked child must disown."""
_DISCARD = ""
"""Marks an expected result that is to be discarded."""

STANDBY_SUFFIX = "_standby"
"""The suffix of a standby channel, on which idle workers learn that another worker was woken."""
_STANDBY = STANDBY_SUFFIX.encode()

EncodedCall = tuple[str, Query, list[bytes | None]]
"""A query that is ready to send: its name, its text and its encoded parameters."""

_JIT_OFF: EncodedCall = (JIT_OFF, Query(JIT_OFF, POOLED_SETTINGS, qualify=str), [])
_IN_TRANSACTION = (pq.TransactionStatus.INTRANS, pq.TransactionStatus.INERROR)


def encode_calls(queries: QueryCatalog, calls: Sequence[QueryCall], durable: bool) -> list[EncodedCall]:
    """Encode the calls, preceded by one that turns off `synchronous_commit` unless they must be `durable`."""
    settings = () if durable or _ASYNC_COMMIT_QUERIES.issuperset(name for name, _ in calls) else (_ASYNC_COMMIT,)
    encoded: list[EncodedCall] = []
    for name, params in (*settings, *calls):
        query = queries[name]
        encoded.append((name, query, query.values({**params, "durable": durable})))
    return encoded


class Pipeline:
    """A connection in pipeline mode, used by one thread at a time. Raises psycopg's errors.

    `pooled` means that each transaction may get a different backend, so statements are not prepared.
    """

    def __init__(self, connection: Connection, pooled: bool) -> None:
        self.deadline = connection.deadline
        self._marker = connection.backend.marker
        self._connection = connection
        self._libpq = connection.pgconn
        self._reader = Transformer(connection)
        self.pooled = pooled
        self._prepared: set[str] = set()
        self._expected: deque[deque[str | None]] = deque()
        """The expected results of each transaction in flight, oldest first.

        Each entry is one of:

        - `None`: a query whose rows are returned.
        - A statement's name: the preparation of that statement.
        - `_DISCARD`: a query that only changes a setting.
        """
        self._pinged = False
        """Whether a ping awaits its reply. That reply arrives before the results of the transactions in flight."""
        self._results: list[list[Row]] = []
        self._error: psycopg.Error | None = None
        self._fatal_notice = FatalNotice()
        connection.add_notice_handler(self._fatal_notice)
        self._poll = select.poll() if hasattr(select, "poll") else None  # Windows has no poll()
        if self._poll is not None:
            self._poll.register(self._libpq.socket, select.POLLIN)
        _PIPELINES.add(self)
        self.on_notification: Callable[[str], object] | None = None
        """Called with the payload of each notification."""
        self.ignores: Callable[[str], bool] = lambda payload: False
        """Returns whether to ignore a notification with this payload. An ignored notification does not set `notified`."""
        self.notified = False
        """Whether a notification has arrived since this was last reset."""
        self.other_notified = False
        """Whether a standby channel has reported, since this was last reset, that another worker was woken."""

    @property
    def socket(self) -> int:
        """The socket's file descriptor, for callers that also wait on something else."""
        return self._libpq.socket

    @property
    def closed(self) -> bool:
        # `disown` deletes `pgconn`.
        return not hasattr(self._connection, "pgconn") or self._connection.closed

    @property
    def idle(self) -> bool:
        """Whether no transaction is in flight or open."""
        return not (self._expected or self._pinged) and self._libpq.transaction_status == pq.TransactionStatus.IDLE

    @property
    def quiet(self) -> bool:
        """Whether there is no unread data. A server only writes to an idle client to say that it is disconnecting."""
        return not self._readable(0)

    def close(self) -> None:
        if not self.closed:
            self._connection.close()

    def disown(self) -> None:
        """Leave the connection to the parent process, after a fork.

        psycopg warns when an open connection is garbage-collected, and closing it would end the parent's session. Deleting
        the libpq handle prevents both the warning and the close.
        """
        del self._connection.pgconn

    def driver(self) -> Connection:
        """Leave pipeline mode and return the psycopg connection, which is usable until the next `send`."""
        if self._expected:
            self.close()  # its pending results would be mistaken for those of later queries
        elif not self.closed and self._libpq.pipeline_status != pq.PipelineStatus.OFF:
            self._libpq.exit_pipeline_mode()
        return self._connection

    def send(self, queries: QueryCatalog, calls: Sequence[QueryCall], durable: bool = True) -> None:
        """Send the calls as one transaction, or as part of the open one.

        If not `durable`, the commit does not wait for the disk.
        """
        self.send_encoded(encode_calls(queries, calls, durable))

    def send_encoded(self, encoded: Sequence[EncodedCall]) -> None:
        """Like `send`, for calls that are already encoded."""
        libpq = self._libpq
        # Behind a pooler the session has no settings of Rota's, so each transaction that needs JIT off turns it off itself.
        begins_behind_pooler = self.pooled and libpq.transaction_status not in _IN_TRANSACTION
        if begins_behind_pooler and not SIMPLE_QUERIES.issuperset(name for name, _, _ in encoded):
            # BEGIN stays first: it cannot choose an isolation level once a query has run.
            start = 1 if encoded and encoded[0][0] == "begin" else 0
            encoded = [*encoded[:start], _JIT_OFF, *encoded[start:]]
        if libpq.pipeline_status == pq.PipelineStatus.OFF:
            libpq.enter_pipeline_mode()
        expected: deque[str | None] = deque()
        for name, query, values in encoded:
            if self.pooled:
                libpq.send_query_params(self._marker + query.text, values, param_formats=query.formats)
            else:
                if name not in self._prepared:
                    libpq.send_prepare(query.name, query.marked)
                    self._prepared.add(name)
                    expected.append(name)
                libpq.send_query_prepared(query.name, values, param_formats=query.formats)
            expected.append(_DISCARD if name in _SETTINGS else None)
        libpq.pipeline_sync()
        if not (self._expected or self._pinged):
            self.deadline.restart()
        self._expected.append(expected)
        self._write()

    def results(self) -> list[list[Row]]:
        """Wait for the oldest transaction in flight and return the rows of each query. Raises its first error."""
        while (rows := self.poll()) is None:
            if self._readable(self.check_deadline()):
                self.read()
        return rows

    def check_deadline(self) -> float:
        """Close the connection and raise if a pending reply is overdue. Otherwise return the seconds until the next check."""
        try:
            return self.deadline.check(lambda: not self.quiet, "a request" if self._expected else "a ping")
        except NoReply:
            self.close()
            raise

    def keep_alive(self) -> float:
        """Like `check_deadline`, but also ping an idle connection. A dead connection would silently miss notifications."""
        if not (self._expected or self._pinged):
            if (wait := self.deadline.ping_in) > 0:
                return wait
            self._ping()
        return self.check_deadline()

    def responds(self) -> bool:
        """Ping an idle connection, and return whether it replies promptly. If not, the caller must close it."""
        try:
            self._ping()
            while self._pinged:
                if not self._readable(self.deadline.interval):
                    self.deadline.expire(f"no reply to a ping within {self.deadline.interval:g} s")
                    return False
                self.read()
        except psycopg.Error:
            return False
        return True

    def _ping(self) -> None:
        """Send an empty pipeline, to which the server replies without running a query."""
        if self._libpq.pipeline_status == pq.PipelineStatus.OFF:
            self._libpq.enter_pipeline_mode()
        self._libpq.pipeline_sync()
        self._pinged = True
        self.deadline.restart()
        self._write()

    def poll(self) -> list[list[Row]] | None:
        """Like `results`, but return `None` instead of waiting if the results are incomplete."""
        libpq = self._libpq
        while self._expected and not self._pinged and not libpq.is_busy():
            result = libpq.get_result()
            if result is None:  # separates the results of two statements
                continue
            if result.status == _DONE:
                self._read_notifications()
                return self._pop_results()
            self._store_result(result)
        self._read_notifications()
        return None

    def read(self, readable: bool = True) -> None:
        """Read what the server has sent, without blocking. `readable` is whether the socket had data."""
        self._consume_input()
        # A notification does not restart the deadline: notifications may keep arriving on a connection that loses all requests.
        if not self._read_notifications() and readable:
            self.deadline.restart()
        while self._pinged and not self._libpq.is_busy():
            if (result := self._libpq.get_result()) is None:
                break
            if result.status != _DONE:
                raise error_from_result(result, encoding=self._connection.info.encoding)
            self._pinged = False
            self.deadline.restart()

    def _read_notifications(self) -> bool:
        """Consume all pending notifications, set `notified` or `other_notified`, and return whether there were any."""
        found = False
        while (notification := self._libpq.notifies()) is not None:
            found = True
            payload = notification.extra.decode(errors="replace")
            if self.on_notification is not None:
                self.on_notification(payload)
            if notification.relname.endswith(_STANDBY):
                self.other_notified = True
            elif not self.ignores(payload):
                self.notified = True
        return found

    def _store_result(self, result: pq.abc.PGresult) -> None:
        expected = self._expected[0]
        entry = expected.popleft() if expected else None  # a failed commit adds an extra result
        if result.status not in (_ROWS, _NO_ROWS):
            if entry:  # a statement's name, since `_DISCARD` is empty
                # The preparation failed or was skipped, so the next use must prepare the statement again.
                self._prepared.discard(entry)
            if result.status != _SKIPPED and self._error is None:
                self._error = error_from_result(result, encoding=self._connection.info.encoding)
        elif entry is not None:
            # The result of a preparation or a setting is not returned to the caller.
            return
        elif result.status == _ROWS:
            self._reader.set_pgresult(result)
            self._results.append(self._reader.load_rows(0, result.ntuples, tuple))
        else:
            self._results.append([])

    def _pop_results(self) -> list[list[Row]]:
        self._expected.popleft()
        self.deadline.restart()
        results, self._results = self._results, []
        error, self._error = self._error, None
        if error is not None:
            raise error
        return results

    def _write(self) -> None:
        """Flush the output. Also read input meanwhile, because the server may be blocked on its own write."""
        socket = self._libpq.socket
        while self._libpq.flush():
            readable, writable = ready([socket], [socket], self.deadline.interval)
            if readable:
                self.read()
            if writable:
                self.deadline.restart()
            else:
                self.check_deadline()

    def _readable(self, seconds: float) -> bool:
        """Return whether the socket is readable, or becomes so within `seconds`."""
        return bool(self._poll.poll(seconds * 1000) if self._poll is not None else ready([self.socket], timeout=seconds)[0])

    def _consume_input(self) -> None:
        """Read input. On a disconnect, prefer the server's own error, which gives the reason."""
        try:
            self._libpq.consume_input()
        except psycopg.OperationalError as disconnect:
            self._read_notifications()  # makes libpq parse what has arrived
            while self._error is None and (result := self._libpq.get_result()) is not None:
                if result.status == pq.ExecStatus.FATAL_ERROR:
                    error = error_from_result(result, encoding=self._connection.info.encoding)
                    if error.sqlstate is not None:  # otherwise it is libpq's own "connection lost"
                        self._error = error
            if (reason := self._error or self._fatal_notice.error) is not None:
                raise reason from disconnect
            raise


def _disown_all() -> None:
    for pipeline in list(_PIPELINES):
        pipeline.disown()
    _PIPELINES.clear()


in_every_child(_disown_all)


class FatalNotice:
    """Keeps the server's reason for closing an idle connection. libpq delivers that error as a notice."""

    def __init__(self) -> None:
        self.error: psycopg.Error | None = None

    def __call__(self, notice: psycopg.errors.Diagnostic) -> None:
        if (notice.severity_nonlocalized or notice.severity) == "FATAL" and notice.sqlstate is not None:
            with suppress(KeyError):  # a SQLSTATE that psycopg does not know
                self.error = psycopg.errors.lookup(notice.sqlstate)(notice.message_primary or "")
