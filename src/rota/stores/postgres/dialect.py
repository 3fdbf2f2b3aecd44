"""Runs the named queries on the caller's own Postgres connection, with any driver."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any, TypeVar
from uuid import UUID
from weakref import WeakSet

import psycopg

from rota.errors import StoreError, StoreUnavailable
from rota.stores.base.dialect import Params, Queries, Row, Statement, Template, Unverified, postgres_error_details, template
from rota.stores.postgres.errors import translate
from rota.stores.postgres.jit import without_jit
from rota.stores.postgres.queries import QueryCatalog
from rota.stores.shared.lifecycle import Once
from rota.stores.sql import migrate

T = TypeVar("T")
Address = tuple[str, str, str, str]
"""The host, port, database and user with which a connection is made."""

# A numbered parameter with its cast, such as `$1::uuid[]`.
_NUMBERED = re.compile(r"\$(\d+)::([a-z]+(?:\[\])?)")
# A parameter's name between null characters, as `_template` writes it.
_MARKED = re.compile("\0([a-z_]+)\0")


class PostgresDialect:
    """Sends every value as text for the server to cast, because callers may have registered adapters for other types."""

    system = "postgresql"
    learns_on_demand = True

    def __init__(
        self,
        queries: QueryCatalog,
        place: str,
        read: Callable[[str, Params], list[Row]],
        address: Address | None = None,
        opened: Once | None = None,
        home: Row | None = None,
    ) -> None:
        # The address in the store's own URL, to compare with that of the caller's connection.
        self._address = address
        # Whether the store has been opened, which checks its tables.
        self._opened = opened or Once()
        self._queries = queries
        # The store's location, for messages.
        self.place = place
        # Runs a query on one of the store's own connections.
        self._read = read
        self._templates: dict[str, Template] = {}
        # The `server_identity` row of the store's own database, once it is known.
        self.home = home
        self._checked: WeakSet[object] = WeakSet()

    def learn(self) -> None:
        [self.home] = self._read("server_identity", self._identity_params())

    def statements(self, query: str, params: Params) -> list[Statement]:
        compiled = self._queries[query]
        values = [None if value is None else value.decode() for value in compiled.values(params)]
        return [Statement(self._template(query), dict(zip(compiled.names, values, strict=True)))]

    def rows(self, query: str, answers: Sequence[Sequence[Row]]) -> list[Row]:
        [found] = answers
        return [[str(cell) if isinstance(cell, UUID) else cell for cell in row] for row in found]

    def wrap(self, queries: Queries[T]) -> Queries[T]:
        """Add the statements that must surround Rota's work in the caller's transaction."""
        return without_jit(queries)

    def in_utf8(self, queries: Queries[T], connection: object) -> Queries[T]:
        """Run the queries in UTF-8 if the connection has another encoding. Only psycopg 3 adapts to a change of encoding."""
        if not isinstance(connection, psycopg.BaseConnection) or connection.closed:
            return queries
        encoding = connection.info.parameter_status("client_encoding")
        return queries if encoding in {"UTF8", None} else _in_utf8(queries, str(encoding))

    def check(self, known_as: object | None) -> Queries[None]:
        """Raise `Unverified` unless the caller's connection is known to lead to the store's database.

        `known_as` is the driver's connection, under which a passed check is cached. `None` disables the cache.
        """
        if known_as is not None and known_as in self._checked:
            return
        # If the connection has the store's own address, avoid comparing server identities. The comparison needs a second server
        # connection. Behind a pooler it could wait for ever, while the callers' transactions hold all server connections.
        same_address = self._address is not None and _address_of(known_as) == self._address
        is_verified = False
        if same_address:
            is_verified = self._opened.is_done or (yield from without_jit(self._open_queries()))
        if not is_verified:
            [identity] = yield from without_jit(self._identity())
            # A mismatch is not final, because a restart of the server makes `home` out of date. After `Unverified`, Rota calls
            # `learn` and checks once more.
            if self.home is None or not same_database(identity, self.home):
                home_text = self.place if self.home is None else describe(self.home)
                raise Unverified(
                    f"the connection leads to {describe(identity)}, but the store is in {home_text}: pass a connection to the "
                    "store's own database, or make the call without one after your commit"
                )
        if known_as is not None:
            self._checked.add(known_as)

    def may(self, table: str) -> Queries[tuple[bool, bool]]:
        """Return whether the caller's connection may read one of Rota's tables, and whether it may change it."""
        [(read, write)] = yield "may", {"schema": self._queries.schema, "table": table}
        return read, write

    def _open_queries(self) -> Queries[bool]:
        """Open the store on the caller's connection, and return whether that worked.

        The result is `False` if the role may not read `rota_migrations`. It is also `False` if a migration is needed, because
        migrating needs another connection.
        """
        may_read, _ = yield from self.may("rota_migrations")
        if not may_read:
            return False
        [[version]] = yield "version", {}
        if (version or 0) < migrate.newest("postgres"):
            return False
        [[needs]] = yield "needs", {}
        migrate.check(needs, "postgres")
        self._opened.done()
        return True

    def meaning(self, error: BaseException) -> StoreError:
        driver = _driver_error(error)
        match driver.sqlstate:
            # in_failed_sql_transaction
            case "25P02":
                return StoreError(
                    "your transaction has already failed, and Postgres rejects further statements in it: roll it back first"
                )
            # invalid_sql_statement_name, duplicate_prepared_statement
            case "26000" | "42P05":
                return StoreError(
                    "the statements that your driver prepared on this connection are missing or belong to another client: "
                    "behind a pooler, or if you discard them, disable prepared statements with statement_cache_size=0 for "
                    "asyncpg or prepare_threshold=None for psycopg"
                )
            # read_only_sql_transaction
            case "25006":
                return StoreUnavailable(
                    f"your transaction is read-only ({driver}): use a read-write transaction on a connection to the primary"
                )
            # insufficient_privilege
            case "42501":
                return StoreError(
                    f"your connection's role lacks a privilege on Rota's tables ({driver}). If you have switched roles, run "
                    "`set local role none` before you enqueue, and before a task or step returns. Otherwise grant the login "
                    "user usage on the schema, and select, insert, update and delete on its tables"
                )
            # idle_in_transaction_session_timeout, transaction_timeout
            case "25P03" | "25P04":
                return StoreUnavailable(
                    f"Postgres ended your session because its transaction was open too long ({driver}): keep it shorter, or "
                    "raise the timeout that ended it"
                )
            # serialization_failure, deadlock_detected
            case "40001" | "40P01":
                return StoreUnavailable(
                    f"your transaction is in conflict with another ({driver}): roll it back and run it again"
                )
            case None:
                return StoreUnavailable(
                    f"your connection to Postgres does not work ({driver}): check that it is open and not in use elsewhere"
                )
            case _:
                return translate(driver, self.place)

    def _identity(self) -> Queries[list[Row]]:
        return (yield "server_identity", self._identity_params())

    def _identity_params(self) -> Params:
        return {"schema": self._queries.schema, "jobs_table": "rota_jobs"}

    def _template(self, query: str) -> Template:
        """Return the query with named parameters, each cast to text and then to its type, in a form for any driver."""
        cached = self._templates.get(query)
        if cached is None:
            names = self._queries[query].names
            text = self._queries[query].unqualified

            def marked(found: re.Match[str]) -> str:
                number, sql_type = found.groups()
                name = names[int(number) - 1]
                return f"cast(cast(\0{name}\0 as text) as {sql_type})"  # no schema name can contain a null character

            cast = _NUMBERED.sub(marked, text)
            cached = self._templates[query] = template(self._queries.qualify(cast), _MARKED)
        return cached


def _in_utf8(queries: Queries[T], encoding: str) -> Queries[T]:
    yield "set_encoding", {"name": "UTF8"}
    try:
        result = yield from queries
    except Exception:
        with suppress(Exception):  # an aborted transaction rejects this, and its rollback restores the setting
            yield "set_encoding", {"name": encoding}
        raise
    yield "set_encoding", {"name": encoding}
    return result


def _address_of(connection: Any) -> Address | None:
    """Return the host, port, database and user with which a driver connected, or `None` if it does not reveal them."""
    with suppress(AttributeError, ValueError, psycopg.Error):
        if (info := getattr(connection, "info", None)) is not None:
            return info.host, str(info.port), info.dbname, info.user
        address, params = connection._addr, connection._params  # asyncpg has no public equivalent
        # A string is the path of a Unix socket: the directory, then `/.s.PGSQL.` and the port.
        host, port = address.split("/.s.PGSQL.") if isinstance(address, str) else address
        return host, str(port), params.database, params.user
    return None


def same_database(one: Row, other: Row) -> bool:
    """Return whether the server's start time, the database and the table match. The other columns are for messages."""
    return list(one[:3]) == list(other[:3])


def describe(identity: Row) -> str:
    database, address, since = identity[2:]
    return f"the database {database} at {address} (started {since})"


def _driver_error(error: BaseException) -> psycopg.Error:
    """Convert any driver's error to the one that psycopg would have raised."""
    seen: BaseException | None = error
    while seen is not None:
        if isinstance(seen, psycopg.Error):
            return seen
        state, message = postgres_error_details(seen)
        if state is not None:
            try:
                return psycopg.errors.lookup(state)(message)
            except KeyError:
                break
        # SQLAlchemy keeps the driver's error in `orig`.
        seen = getattr(seen, "orig", None) or seen.__cause__
    return psycopg.OperationalError(str(error) or type(error).__name__)
