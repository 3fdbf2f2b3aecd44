"""Translates errors of Postgres, libpq and poolers into Rota's, each with its cause and a remedy."""

from __future__ import annotations

import re

import psycopg
from msgspec import Struct

from rota.errors import SchemaMismatch, StoreError, StoreUnavailable
from rota.stores.shared.errors import provider_limit, unrecognized
from rota.stores.shared.transfer_lock import parse_error

READ_ONLY = "25006"
"""The SQLSTATE of a write to a read-only server, such as a primary that became a standby."""

NOTIFY_QUEUE_REMEDY = (
    "end the session that ran LISTEN and then stayed in a transaction or stopped reading, in any database of the server; the "
    "server's log names its process for pg_terminate_backend()"
)


class NoReply(psycopg.OperationalError):
    """The server did not reply on a connection before the deadline."""


class ErrorPattern(Struct, frozen=True):
    """An error that is recognized by the message of the server, the pooler or libpq."""

    pattern: str
    """A case-insensitive regular expression."""
    template: str
    """Rota's message, with `{location}` and `{detail}`."""
    transient: bool = True
    """Whether the error may be temporary. A transient error becomes `StoreUnavailable`."""


_LOGIN_REJECTED = "Postgres at {location} refuses this user ({detail}): check user and password in the URL"

_POOLER_ERRORS = (
    ErrorPattern(
        "statement pooling mode",
        "the pooler at {location} is in statement mode ({detail}), but Rota's transactions have several statements: set its "
        "pool_mode to transaction or session, at least for this database",
        transient=False,
    ),
    ErrorPattern(
        "query_wait_timeout|no more connections allowed",
        "the pooler at {location} has no connection left ({detail}): raise its pool_size or max_client_conn, or run fewer "
        "processes",
    ),
    ErrorPattern(
        "(idle|query|transaction).*timeout",
        "the pooler at {location} closed a connection after one of its timeouts ({detail}): raise that timeout above Rota's "
        "longest wait",
    ),
)
"""Poolers report all their errors with the SQLSTATE of a protocol violation."""

_CONNECT_ERRORS = (
    ErrorPattern(
        "unsupported startup parameter",
        "the pooler at {location} rejects a connection parameter ({detail}): remove it from the URL, or add it to the "
        "pooler's ignore_startup_parameters",
        transient=False,
    ),
    ErrorPattern(
        "too many clients|max clients|connection slots are reserved|no more connections allowed",
        "Postgres at {location} has too many connections ({detail}): raise max_connections, run fewer processes, or use a "
        "pooler",
    ),
    ErrorPattern(
        "too many connections for",
        "Postgres at {location} has too many connections for this user or database ({detail}): raise its connection limit, "
        "or run fewer processes",
    ),
    ErrorPattern(
        "not in hot standby mode|session is not read-only",
        "target_session_attrs asks for a read-only standby, and no server of {location} is one ({detail}): remove it from "
        "the URL, or set it to read-write",
        transient=False,
    ),
    ErrorPattern(
        "session is read-only|server is in hot standby mode",
        "no server of {location} accepts writes now ({detail}): wait until one is promoted, or correct the hosts in the URL",
    ),
    ErrorPattern(
        "definition of service|service file|"
        "(invalid|unrecognized|unknown|bad value) .*(parameter|option|value|connect_timeout|[a-z]+mode)",
        "a connection parameter for Postgres at {location} is invalid ({detail}): correct it in the URL, the service file or "
        "the environment",
        transient=False,
    ),
    ErrorPattern(
        "invalid response|unexpected message",
        "the server at {location} does not speak the Postgres protocol ({detail}): correct the host and port in the URL",
    ),
    ErrorPattern(
        "permission denied for database",
        "this user may not connect to the database of Postgres at {location} ({detail}): grant it the CONNECT privilege",
    ),
    ErrorPattern(
        "authentication failed|no password supplied|not permitted to log in|role .* does not exist|no such user",
        _LOGIN_REJECTED,
    ),
    ErrorPattern(
        "database .* does not exist|no such database",
        "Postgres at {location} has no such database ({detail}): create it, or correct the URL",
    ),
    ErrorPattern(
        "no pg_hba.conf entry|rejects connection",
        "Postgres at {location} does not allow this user from this host ({detail}): add a line to its pg_hba.conf, or add "
        "sslmode=require to the URL if only encryption was missing",
    ),
    ErrorPattern(
        "certificate|(SSL|TLS|encryption)( connection)?( is| was)? required|not support SSL|SSL error: (?!unexpected eof)|"
        "no encryption|channel binding",
        "cannot establish a secure connection to Postgres at {location} ({detail}): check sslmode and sslrootcert in the "
        "URL, and the server's certificate",
    ),
    ErrorPattern(
        "starting up|shutting down|recovery mode|not yet accepting connections|cannot connect to server",
        "Postgres at {location} is unavailable ({detail}): wait, or check its log",
    ),
    ErrorPattern(
        "failed to resolve host|could not translate host name",
        "cannot resolve the host of Postgres at {location} ({detail}): correct its name in the URL, or check this machine's "
        "DNS",
    ),
    ErrorPattern(
        # This pattern and the next match the messages of Rota's own `NoReply`.
        "nor on a new one",
        "Postgres at {location} is not responding ({detail}): check whether it is paused or overloaded; the request may "
        "still take effect",
    ),
    ErrorPattern(
        "no reply to .* within",
        "the connection to Postgres at {location} went silent ({detail}): check any proxy or load balancer in between, or "
        "raise the store's reply_timeout; the request may still have taken effect",
    ),
    ErrorPattern(
        "timeout expired",
        "the connection to {location} timed out ({detail}): check the host and port, any firewall, and that any pooler can "
        "reach its server",
    ),
)
"""Connection errors, which have no SQLSTATE.

One message may hold several errors, because libpq tries each host, with and without encryption. The first matching pattern
wins, so the patterns are in order of importance. An error that matches no pattern is treated as an outage.
"""

_SERVER_REFUSAL = re.compile(r"^connection failed: .*\b(FATAL|ERROR): ")
"""How the driver reports an error with which the server has replied to a login."""

_LIBPQ_HINT = re.compile(r"\s+Is the server running [^\n]*\?")
"""The hint that libpq adds to its error. Rota's message gives the same advice."""


def translate(error: psycopg.Error, location: str) -> StoreError:
    """Return the `StoreError` for a psycopg error, with a one-line message."""
    detail = " ".join(_LIBPQ_HINT.sub("", str(error)).split())
    state = error.sqlstate or ""
    if found := _match_message(detail, location, _patterns_for(state)):
        return found
    match state[:2]:  # the class of the SQLSTATE
        case "40":
            return StoreUnavailable(
                f"Postgres at {location} aborted the transaction to resolve a conflict with others: {detail}"
            )
        case "53":
            return StoreUnavailable(f"Postgres at {location} is out of resources ({detail}): free disk, memory or connections")
        case "54" if "NOTIFY" in detail:  # translations of the message keep the keyword
            return StoreUnavailable(f"the NOTIFY queue of Postgres at {location} is full ({detail}): {NOTIFY_QUEUE_REMEDY}")
        case "25" if state == READ_ONLY:
            return StoreUnavailable(
                f"Postgres at {location} is read-only ({detail}): point the URL at the primary, or list all hosts in it; if "
                "it is the primary, turn off default_transaction_read_only for the server, user or database"
            )
        case "25" if state in {"25P03", "25P04"}:
            return StoreUnavailable(
                f"Postgres at {location} ended a transaction that was open for too long ({detail}): this process stalled, or "
                "a limit's key function is slow"
            )
        case "25":
            return StoreUnavailable(
                f"the session with Postgres at {location} was in an unexpected transaction state ({detail}): behind a pooler, "
                "pass pooler=True, or add ?pooler=true to the URL"
            )
        case "55" if state == "55P03":
            return StoreUnavailable(
                f"Postgres at {location} timed out waiting for a lock ({detail}): end the transaction that holds it (see "
                "pg_locks and pg_blocking_pids()), or raise this user's lock_timeout"
            )
        case "57" if state == "57014":
            return StoreUnavailable(
                f"Postgres at {location} cancelled a query ({detail}): find out why it was slow, and raise this user's "
                "statement_timeout if that was the cause"
            )
        case "57" if state == "57P05":
            return StoreUnavailable(
                f"Postgres at {location} closed an idle connection ({detail}): set idle_session_timeout to 0 for this user, "
                "because a worker's connection is idle while there are no jobs"
            )
        case "08" | "57" | "55" | "58":
            return StoreUnavailable(f"Postgres at {location} is unavailable ({detail}): wait, or check its log")
        case "28":
            return _unavailable(_LOGIN_REJECTED, location, detail)
        case "3D":
            return StoreUnavailable(f"Postgres at {location} has no such database ({detail}): create it, or correct the URL")
        case _ if isinstance(error, psycopg.errors.UndefinedTable | psycopg.errors.UndefinedColumn):
            return SchemaMismatch(
                f"the tables in Postgres at {location} do not match this version of Rota ({detail}): run `rota migrate`, "
                "which upgrades older tables, creates missing ones and reports newer ones"
            )
        case "26" | "42" if state in {"26000", "42P05"}:
            return StoreError(
                f"Postgres at {location} lost or mixed up prepared statements ({detail}), because a pooler shares the "
                "connection between transactions: pass pooler=True, or add ?pooler=true to the URL"
            )
        case "42" if state == "42501":
            return StoreError(
                f"this user lacks a privilege in Postgres at {location} ({detail}): grant it usage on the schema, and select, "
                "insert, update and delete on its tables"
            )
        case "P0":  # raised by a trigger; the context lines add nothing
            message = str(error).splitlines()[0]
            return parse_error(message) or StoreError(f"Postgres at {location} refused a change: {message}")
        case _ if state and _ends_connection(error):
            return StoreUnavailable(
                f"Postgres at {location}, or a pooler before it, closed the connection ({detail}): wait, or check its log"
            )
        case "" if _SERVER_REFUSAL.search(detail):
            return unrecognized(
                StoreUnavailable(f"Postgres at {location}, or a pooler before it, refused the connection: {detail}")
            )
        case "" if isinstance(error, psycopg.OperationalError | psycopg.InterfaceError):
            return StoreUnavailable(
                f"Postgres at {location} cannot be reached ({detail}): check that it is running and that the URL is correct"
            )
        case "" | "22" | "23" | "42" | "54":  # the query or its data is at fault, and the message may quote either
            return StoreError(f"Postgres at {location} refused a query: {detail}")
        case _ if limit := provider_limit(f"Postgres at {location}", str(error).partition("\n")[0]):
            return limit
        case "XX":
            return unrecognized(
                StoreError(f"Postgres at {location} reported corruption or an internal error ({detail}): check its log")
            )
        case _:
            return unrecognized(StoreError(f"Postgres at {location} refused a query: {detail}"))


def _ends_connection(error: psycopg.Error) -> bool:
    """Return whether the error has ended the connection.

    The SQLSTATE does not show this, because a pooler may report an outage with any SQLSTATE, even "internal error". So the
    severity decides. A pooler may omit the severity, so an error whose `__cause__` is a disconnect counts too.
    """
    severity = error.diag.severity_nonlocalized or error.diag.severity
    return severity in {"FATAL", "PANIC"} or isinstance(error.__cause__, psycopg.OperationalError)


def _patterns_for(state: str) -> tuple[ErrorPattern, ...]:
    """Return the message patterns to try for a SQLSTATE. Most states identify the error by themselves."""
    if not state:
        return _CONNECT_ERRORS
    if state == "08P01":  # protocol violation
        return _POOLER_ERRORS
    return ()


def _match_message(detail: str, location: str, patterns: tuple[ErrorPattern, ...]) -> StoreError | None:
    for each in patterns:
        if re.search(each.pattern, detail, re.IGNORECASE):
            if each.transient:
                return _unavailable(each.template, location, detail)
            return StoreError(each.template.format(location=location, detail=detail))
    return None


def _unavailable(template: str, location: str, detail: str) -> StoreUnavailable:
    error = StoreUnavailable(template.format(location=location, detail=detail))
    error.login_rejected = template == _LOGIN_REJECTED
    return error
