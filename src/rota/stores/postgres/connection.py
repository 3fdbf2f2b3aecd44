"""A psycopg connection whose waits have a deadline, and the probe that tells a lock wait from a silent connection."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, LiteralString, TypeVar, cast

import psycopg
from msgspec import Struct
from psycopg import sql
from psycopg.abc import PQGen
from psycopg.waiting import Wait

from rota._utils.wakeup import ready
from rota.errors import StoreUnavailable
from rota.stores.postgres.errors import NoReply
from rota.stores.postgres.queries import QUERY_MARKER
from rota.stores.postgres.url import libpq_keywords
from rota.stores.shared.deadline import Activity, Deadline
from rota.stores.shared.passwords import Password, ask, current_password

T = TypeVar("T")

LOGIN = "login"
"""The key of the `Login` among a connection's settings. The other keys are libpq parameters."""

_REJECTED = re.compile(r"\w:  \S")
"""Matches a connection error that the server or a pooler sent, as opposed to a network error.

Such an error has no SQLSTATE, and `lc_messages` translates even its severity, such as FATAL. So the pattern looks for the two
spaces that libpq puts after the severity's colon.
"""

# Returns whether the backend is busy with anything but waiting for its client, and whether the server tracks query texts.
_ACTIVITY: LiteralString = """
select exists (
    select from pg_stat_activity
    where (pid = %(pid)s::integer or starts_with(query, %(marker)s)) and wait_event_type is distinct from 'Client'
), current_setting('track_activities')::boolean
"""
# Terminates the backend only if it started in the minute before `at`, the time at which its connection was set up. A later
# process may have the same id.
_TERMINATE: LiteralString = """
select pg_terminate_backend(pid) from pg_stat_activity
where pid = %(pid)s::integer and extract(epoch from backend_start) between %(at)s::float8 - 60 and %(at)s::float8
"""


class Login(Struct, frozen=True):
    """The functions that supply the password and parameters of each new connection. Their results override the URL."""

    password: Password | None = None
    parameters: Callable[[], Mapping[str, object]] | None = None
    """Returns a framework's connection parameters. Of those that libpq does not know, only `assume_role` is used."""

    def current(self) -> dict[str, object]:
        params = {} if self.parameters is None else dict(ask(self.parameters, "the database backend"))
        return params if self.password is None else {**params, "password": current_password(self.password)}

    def for_other_url(self) -> Login:
        """Return the login for a second URL. It omits the framework's address and credentials, which would override the URL."""
        parameters = self.parameters
        if parameters is None:
            return self
        return Login(self.password, lambda: {"assume_role": parameters().get("assume_role")})


class Connection(psycopg.Connection[tuple[Any, ...]]):
    """Applies `deadline` to psycopg's own waits: statements, transactions and COPY."""

    deadline: Deadline
    backend: Backend
    role: object
    """The role to assume after logging in, or `None`."""

    def wait(self, gen: PQGen[T], *args: Any, **kwargs: Any) -> T:
        if self.deadline.expired is not None:  # psycopg's cleanup would hide the cause behind "the connection is closed"
            raise self.deadline.expired
        try:
            return super().wait(cast("PQGen[T]", _Watched(gen, self)), *args, **kwargs)
        except NoReply:
            self.close()
            raise


class _Watched:
    """Wraps one of psycopg's generators, and waits for the socket with a deadline. psycopg's own wait has no timeout.

    The wrapper is not a generator itself, because psycopg resumes it after Ctrl+C to cancel the query.
    """

    def __init__(self, gen: PQGen[object], connection: Connection) -> None:
        self._gen = gen
        self._connection = connection

    def __next__(self) -> Wait:
        return self._when_ready(next(self._gen))

    def send(self, state: int) -> Wait:
        return self._when_ready(self._gen.send(state))

    def _when_ready(self, wanted: Wait) -> Wait:
        sockets = [self._connection.pgconn.socket]
        to_read = sockets if wanted & Wait.R else ()
        to_write = sockets if wanted & Wait.W else ()
        deadline = self._connection.deadline

        def arrived(timeout: float = 0.0) -> bool:
            return any(ready(to_read, to_write, timeout))

        deadline.restart()
        # `check` returns the seconds to wait before the next check, and raises once the deadline has passed.
        while not arrived(deadline.check(arrived)):
            pass
        deadline.restart()
        return wanted


def connect(conninfo: str, settings: Mapping[str, Any], timeout: float, location: str) -> Connection:
    """Open a connection in autocommit mode. Its waits raise `NoReply` after `timeout` seconds of silence."""
    connection = _open(conninfo, settings)
    # If the URL has several hosts, probe the one that this connection uses.
    address = {"host": connection.info.host, "hostaddr": connection.info.hostaddr, "port": connection.info.port}
    connection.backend = Backend(conninfo, {**settings, **address}, timeout=timeout / 4)
    connection.deadline = Deadline(timeout, server=f"Postgres at {location}", error=NoReply, probe=connection.backend)
    if connection.role:
        try:  # not a startup option, which poolers reject
            connection.execute(sql.SQL("set role {}").format(sql.Identifier(str(connection.role))))
        except BaseException:
            connection.close()
            raise
    return connection


def _open(conninfo: str, settings: Mapping[str, Any]) -> Connection:
    params = {**settings.get(LOGIN, Login()).current(), **settings}
    known = {name: value for name, value in params.items() if name in libpq_keywords()}
    connection = Connection.connect(conninfo, autocommit=True, prepare_threshold=None, **known)
    connection.role = params.get("assume_role")
    return connection


class Backend:
    """The `Probe` for the server process of one connection.

    Behind a pooler the server process changes, so the probe finds it by the `marker` in the text of its query.
    """

    def __init__(self, conninfo: str, settings: Mapping[str, Any], timeout: float) -> None:
        self._conninfo = conninfo
        self._settings = settings
        self._timeout = timeout
        self.marker = f"{QUERY_MARKER}/* {os.urandom(8).hex()} */ ".encode()
        """The prefix of this connection's queries behind a pooler."""
        self.pooled = True
        """Whether requests may be queued in a pooler. This is assumed to be true until the connection is set up."""
        self.pid: int | None = None
        """The process id, while it is known."""
        self.set_up_at: float | None = None
        """The server's time at set-up, if the process serves only this connection.

        A process that started after this time has merely reused the process id.
        """

    def activity(self) -> Activity:
        """Ask the server, over a second connection, whether it is working on the first connection's request.

        `IDLE` means that there is no sign of the request, so the first connection may be given up. If the second connection
        fails, the result depends on how it failed.
        """
        try:
            [(busy, tracked)] = self._query(_ACTIVITY, {"pid": self.pid, "marker": self.marker.decode()})
        except psycopg.errors.ConnectionTimeout:
            return Activity.HUNG
        except StoreUnavailable:  # the password function failed
            return Activity.UNKNOWN
        except NoReply:
            return Activity.UNKNOWN if self.pooled else Activity.IDLE
        except psycopg.Error as error:
            return Activity.UNKNOWN if error.sqlstate or _REJECTED.search(str(error)) else Activity.IDLE
        if busy:
            return Activity.BUSY
        # Without a process id only the marker can find the query, and that needs `track_activities`.
        return Activity.IDLE if tracked or self.pid is not None else Activity.UNKNOWN

    def terminate(self) -> None:
        if self.set_up_at is not None:
            with suppress(psycopg.Error, StoreUnavailable):
                self._query(_TERMINATE, {"pid": self.pid, "at": self.set_up_at})

    def _query(self, query: LiteralString, params: Mapping[str, object]) -> list[tuple[Any, ...]]:
        connection = _open(self._conninfo, self._settings)
        connection.deadline = Deadline(self._timeout, server=None, error=NoReply)
        try:
            with connection.transaction():  # a transaction also keeps a pooler from sending the query to a replica
                connection.execute("set local role none")  # only the user who logged in may see its other sessions
                return connection.execute(query, params).fetchall()
        finally:
            connection.close()
