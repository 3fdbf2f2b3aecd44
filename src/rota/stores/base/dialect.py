"""The protocol for running a store's named queries on the caller's connection.

Statements are kept in pieces because each driver has its own placeholder style. An operation is a generator of queries
(`Queries`), so that synchronous and asynchronous code can run the same logic.
"""

from __future__ import annotations

import re
from collections.abc import Generator, Mapping, Sequence
from functools import cached_property
from typing import Any, NamedTuple, Protocol, TypeVar

from rota.errors import ConfigError, StoreError

T = TypeVar("T")


Value = str | int | float | None
"""The parameter types that all drivers send in the same way."""


class WrongDatabase(ConfigError):
    """The caller's connection is to a different database from the store's."""


class Unverified(WrongDatabase):
    """`Dialect.check` found no match in what the dialect already knows, and did not connect to the store to learn more.

    Call `learn` and check again. The result of that second check is final.
    """


class Template:
    """A statement split at its parameters. A parameter may occur more than once.

    `pieces` are the texts around the parameters, so there is one more piece than there are `names`. Each property joins the
    pieces with the placeholders of one style, which the methods of `Statement` describe.
    """

    def __init__(self, pieces: Sequence[str], names: Sequence[str]) -> None:
        self.pieces = pieces
        self.names = names
        self.unique_names = list(dict.fromkeys(names))

    @cached_property
    def numbered(self) -> str:
        return self._join([f"${self.unique_names.index(name) + 1}" for name in self.names], self.pieces)

    @cached_property
    def colons(self) -> str:
        return self._join([f":{name}" for name in self.names], self.pieces)

    @cached_property
    def escaped_colons(self) -> str:
        return self._join([f":{name}" for name in self.names], [piece.replace(":", r"\:") for piece in self.pieces])

    @cached_property
    def percents(self) -> str:
        return self._join(["%s"] * len(self.names), [piece.replace("%", "%%") for piece in self.pieces])

    def _join(self, placeholders: Sequence[str], pieces: Sequence[str]) -> str:
        return pieces[0] + "".join(placeholder + piece for placeholder, piece in zip(placeholders, pieces[1:], strict=True))


def template(text: str, parameter: re.Pattern[str]) -> Template:
    """Split a statement at its parameters. The pattern's only group matches the parameter name."""
    parts = parameter.split(text)
    return Template(pieces=parts[::2], names=parts[1::2])


class Statement:
    """A statement and its values, available in each driver's placeholder style."""

    __slots__ = ("_template", "_values")

    def __init__(self, template: Template, values: Mapping[str, Value]) -> None:
        self._template = template
        self._values = values

    def numbered(self) -> tuple[str, list[Value]]:
        """Return the SQL with `$1`, `$2`, … placeholders, and its values."""
        return self._template.numbered, [self._values[name] for name in self._template.unique_names]

    def named(self) -> tuple[str, dict[str, Value]]:
        """Return the SQL with `:name` placeholders, and its values."""
        return self._template.colons, {name: self._values[name] for name in self._template.unique_names}

    def escaped(self) -> tuple[str, dict[str, Value]]:
        """Return the SQL with `:name` placeholders and all other colons escaped by a backslash, and its values."""
        return self._template.escaped_colons, {name: self._values[name] for name in self._template.unique_names}

    def formatted(self) -> tuple[str, list[Value]]:
        """Return the SQL with `%s` placeholders and all other percent signs doubled, and its values."""
        return self._template.percents, [self._values[name] for name in self._template.names]


def postgres_error_details(error: BaseException) -> tuple[str | None, str]:
    """Return the SQLSTATE of a Postgres driver's error, if it has one, and its message.

    Most drivers expose the code as an attribute. pg8000 passes a dict of the server's fields, in which `C` is the code and `M`
    is the message. SQLAlchemy before 2.1 prefixes the message with the class of asyncpg's error.
    """
    fields = error.args[0] if error.args and isinstance(error.args[0], dict) else {}
    state = getattr(error, "sqlstate", None) or getattr(error, "pgcode", None) or fields.get("C")
    message = str(fields.get("M") or error).removeprefix(f"{type(error.__cause__)}: ")
    return (state if isinstance(state, str) else None), message


def postgres_state(error: BaseException) -> str | None:
    """Return the SQLSTATE of a Postgres driver's error, which SQLAlchemy or Django may have wrapped."""
    seen: BaseException | None = error
    visited: set[int] = set()
    while seen is not None and id(seen) not in visited:  # `raise error from error` makes a cycle
        visited.add(id(seen))
        if (state := postgres_error_details(seen)[0]) is not None:
            return state
        seen = getattr(seen, "orig", None) or seen.__cause__
    return None


class Dialect(Protocol):
    """Translates a store's queries into statements for the caller's connection, and the results into rows.

    A dialect may have two optional members:

    - `wrap(queries)` returns `queries` with the dialect's own statements added before and after them.
    - If the attribute `learns_on_demand` is true, `check` raises `Unverified` instead of calling `learn`.
    """

    system: str
    """`postgresql` or `sqlite`."""

    place: str
    """The store's location, for messages."""

    @property
    def home(self) -> object | None:
        """The identity of the store's database, or `None` until `learn` has run."""
        ...

    def learn(self) -> None:
        """Query the store for the identity of its database. Blocks. `check` calls it if needed, unless `learns_on_demand`."""
        ...

    def statements(self, query: str, params: Params) -> list[Statement]:
        """Return the statements of a named query, in execution order."""
        ...

    def rows(self, query: str, answers: Sequence[Sequence[Row]]) -> list[Row]:
        """Combine the results of the statements into the query's rows. Ids are strings, whatever type the driver uses."""
        ...

    def check(self, known_as: object | None) -> Queries[None]:
        """Verify that the connection is to the store's database. Otherwise raise `WrongDatabase`, naming both databases.

        `known_as` is an object that identifies the connection, or `None`. With such an object, the connection is checked only
        once. The dialect does not keep the object alive.
        """
        ...

    def meaning(self, error: BaseException) -> StoreError:
        """Translate a driver's error into a `StoreError`."""
        ...


Params = Mapping[str, object]
"""A query's named parameters. A list is one parameter. `now` may be `None`, which selects the database's clock."""


Row = Sequence[Any]


QueryCall = tuple[str, Params]
"""The name of a query, and its parameters."""


Queries = Generator[QueryCall, list[Row], T]
"""A generator that yields queries to run in one transaction, receives the rows of each, and returns a result."""


class Command(NamedTuple):
    """A `QueryCall` whose rows nobody reads. A generator that yields one does not use what it is sent back.

    A transaction may send it together with its next query or its commit, which then raises the command's error.
    """

    query: str
    params: Params
