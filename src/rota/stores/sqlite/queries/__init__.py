"""Prepares the named queries for SQLite, binds their parameters and decodes their rows."""

from __future__ import annotations

import re
import sqlite3
from functools import cache
from importlib import import_module

import msgspec

from rota._utils.clock import machine_now
from rota.stores.base.dialect import Params, Row
from rota.stores.sql import queries
from rota.stores.sql.rows import as_json

_LIST = re.compile(r"in(?<!\win) :(\w+)")  # a leading `\b` would slow the search, and so every program's start
"""Matches `in :name`. The lookbehind makes sure that `in` is a whole word."""
_ALL = slice(None)


class Cursor:
    """Runs named queries on one connection."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._connection = connection

    def run(self, query: str, params: Params, part: slice = _ALL) -> list[Row]:
        """Run a query's statements, or the slice `part` of them. Return the rows of the first statement with result columns."""
        params = {name: bind(name, value) for name, value in params.items()}
        result: list[Row] | None = None
        for statement in query_statements()[query][part]:
            cursor = self._connection.execute(statement, params)
            if result is None and cursor.description is not None:
                result = cursor.fetchall()
                first_column = cursor.description[0][0]
                if first_column == "packed":  # the only cell holds all rows as a JSON array
                    result = _unpacked(result[0][0])
        return result or []

    def change(self, query: str, params: Params) -> int:
        """Run a query's first statement with parameters that need no `bind`, and return how many rows it changed."""
        return self._connection.execute(query_statements()[query][0], params).rowcount

    def execute(self, statement: str, params: tuple[object, ...]) -> list[Row]:
        """Run a statement that is not a named query."""
        return self._connection.execute(statement, params).fetchall()

    def script(self, text: str) -> None:
        for statement in queries.statements(text):
            self._connection.execute(statement)


def bind(name: str, value: object) -> object:
    """Convert a parameter for `sqlite3`: a list becomes JSON, and a `now` of `None` becomes the current time."""
    if isinstance(value, list):
        return as_json(value)
    return machine_now() if name == "now" and value is None else value


@cache
def query_statements() -> dict[str, list[str]]:
    """Return the statements of each query. A list is sent as JSON, so `in :ids` becomes a subquery on `json_each`."""
    return {
        name: queries.statements(_LIST.sub(r"in (select value from json_each(:\1))", text))
        for name, text in queries.load("sqlite").items()
    }


def _unpacked(text: str) -> list[Row]:
    try:
        return list(msgspec.json.decode(text))
    except UnicodeEncodeError:  # invalid UTF-8, which msgspec rejects
        return list(import_module("json").loads(text))
