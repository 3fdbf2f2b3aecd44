"""Writes each SQL database's `schema.sql`, by folding its migrations into one definition of each object. Run `make schema`.

It works on the scripts' text and not on a dump, which has no comments and depends on the server's version.
`tests/stores/sql/test_schema_files.py` checks the result on real databases.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from textwrap import indent

from rota.stores.sql import migrate, queries

DIALECTS = ("sqlite", "postgres")
STORES = Path(__file__).parents[2] / "src/rota/stores"
HEADER = """\
-- The schema that the scripts in `migrations/` create. `make schema` writes this file, so do not edit it.
-- It is for reading, and Rota never runs it. To create a store, run `rota migrate`."""

# The same rule as in `queries.statements`, which drops the comments.
_STATEMENT = re.compile(r"^(?P<comment>(?:--[^\n]*\n)*)(?P<sql>[a-z].*?);\n(?![ \t]|end\b)", re.MULTILINE | re.DOTALL)
_NOT_SCHEMA = re.compile(r"insert |update |delete |select set_config\(|do \$(grants|privileges)\$|alter function \w+ rename ")
"""Matches what only carries rows and privileges over from an earlier schema."""


@dataclass
class Definition:
    """A statement, or a column or constraint of a table."""

    comment: str
    sql: str

    def __str__(self) -> str:
        return self.comment + self.sql


@dataclass
class Table:
    comment: str
    kind: str
    """`table` or `unlogged table`."""
    columns: dict[str, Definition] = field(default_factory=dict)
    constraints: list[Definition] = field(default_factory=list)
    options: dict[str, str] = field(default_factory=dict)
    suffix: str = ""
    """What follows the columns on SQLite, such as `without rowid`."""
    attached: dict[str, Definition] = field(default_factory=dict)
    """Its indexes, and the changes that `create table` cannot express."""

    def add(self, comment: str, sql: str) -> None:
        """Add a column or a constraint."""
        if re.match(r"(primary key|foreign key|unique|check|constraint)\b", sql):
            self.constraints.append(Definition(comment, sql))
        else:
            self.columns[sql.split()[0]] = Definition(comment, sql)

    def statements(self, name: str) -> Iterator[str]:
        body = indent(",\n".join(map(str, [*self.columns.values(), *self.constraints])), "    ")
        options = ",\n".join(f"    {option} = {value}" for option, value in self.options.items())
        suffix = f" with (\n{options}\n)" if options else self.suffix
        yield f"{self.comment}create {self.kind} {name} (\n{body}\n){suffix}"
        yield from map(str, self.attached.values())


class Schema:
    """The objects that exist after the statements that were applied so far."""

    def __init__(self) -> None:
        self.tables: dict[str, Table] = {}
        self.functions: dict[str, Definition] = {}
        self.settings: dict[str, list[Definition]] = {}
        """By function: the statements that set its options and privileges."""
        self.triggers: dict[str, Definition] = {}
        self._first_comments: dict[str, str] = {}

    def apply(self, script: str, comment: str, sql: str) -> None:
        """Apply one statement of a script. `comment` has the lines above it."""
        if _NOT_SCHEMA.match(sql):
            return
        if found := re.fullmatch(r"create ((?:unlogged )?table) (?:if not exists )?(\w+) \((.*)", sql, re.DOTALL):
            self.tables[found[2]] = _table(comment, kind=found[1], rest=found[3])
        elif found := re.fullmatch(r"alter table (\w+)\s+(.*)", sql, re.DOTALL):
            self._alter_table(found[1], comment, change=found[2])
        elif found := re.fullmatch(r"drop table (\w+)", sql):
            del self.tables[found[1]]
        elif found := re.match(r"create (?:unique )?index (?:concurrently )?(\w+)\s+on (\w+)", sql):
            self.tables[found[2]].attached[found[1]] = Definition(comment, sql.replace(" concurrently", "", 1))
        elif found := re.match(r"create trigger (\w+)", sql):
            self.triggers[found[1]] = Definition(self._comment(found[1], script, comment), sql)
        elif found := re.fullmatch(r"drop trigger (\w+)", sql):
            del self.triggers[found[1]]
        elif found := re.match(r"create (?:or replace )?function (\w+)", sql):
            name = found[1]
            created = sql.replace("create or replace", "create", 1)
            self.functions[name] = Definition(self._comment(name, script, comment), created)
            # A replaced function keeps its privileges, but not its options.
            self.settings[name] = [each for each in self.settings.get(name, []) if each.sql.startswith("revoke")]
        elif found := re.match(r"(?:alter|revoke execute on) function (\w+)", sql):
            self.settings[found[1]].append(Definition(comment, sql))
        elif found := re.match(r"do \$search_path\$.*?'\.(ROTA_\w+) set ", sql, re.DOTALL):
            table = "select set_config('rota.jobs_table', pg_typeof(null::rota_jobs)::text, false)"
            self.settings[found[1].lower()] += [Definition("", table), Definition(comment, sql)]
        else:
            raise ValueError(f"{script} has a new kind of statement; add it to {__file__}: {sql}")

    def statements(self) -> Iterator[str]:
        for name, table in self.tables.items():
            yield from table.statements(name)
        for name, function in self.functions.items():
            yield from map(str, [function, *self.settings[name]])
        yield from map(str, self.triggers.values())

    def _alter_table(self, name: str, comment: str, change: str) -> None:
        table = self.tables[name]
        if found := re.fullmatch(r"add column (.*)", change, re.DOTALL):
            table.add(comment, found[1])
        elif found := re.fullmatch(r"alter column (\w+) set default (.*)", change):
            column = table.columns[found[1]]
            column.sql = re.sub(r" default \S+", "", column.sql) + f" default {found[2]}"
        elif found := re.fullmatch(r"alter column (\w+) drop identity", change):
            column = table.columns[found[1]]
            column.comment += comment
            column.sql = column.sql.replace(" generated always as identity", "")
        elif change.startswith("set ("):
            table.comment += comment
            table.options |= _options(change)
        elif found := re.fullmatch(r"rename to (\w+)", change):
            self.tables[found[1]] = self.tables.pop(name)
        else:
            table.attached[change] = Definition(comment, f"alter table {name} {change}")

    def _comment(self, name: str, script: str, comment: str) -> str:
        """Return the comment of a function or trigger. The first one says what it does, and later ones only what changed."""
        if name in self._first_comments:
            return f"{self._first_comments[name]}-- Last changed in migrations/{script}.sql.\n"
        self._first_comments[name] = comment
        return comment


def path(dialect: str) -> Path:
    return STORES / dialect / "schema.sql"


def render(dialect: str) -> str:
    """Return the text of a dialect's `schema.sql`."""
    schema = Schema()
    for _, script, text in [(0, "", f"-- The migrations that have run.\n{migrate.TABLE}\n"), *queries.migrations(dialect)]:
        for found in _STATEMENT.finditer(text):
            schema.apply(script, found["comment"], found["sql"])
    return "\n\n".join([HEADER, *(f"{statement};" for statement in schema.statements())]) + "\n"


def _table(comment: str, kind: str, rest: str) -> Table:
    """Parse what follows the first parenthesis of `create table`. Its definitions are on one line, or on a line each."""
    if rest.startswith("\n"):
        body, _, suffix = rest.partition("\n)")
        definitions = re.findall(r"((?:^--.*\n)*)^(.+?),?$", re.sub(r"(?m)^ +", "", body), re.MULTILINE)
    else:
        body, _, suffix = rest.rpartition(")")
        definitions = [("", each) for each in re.split(r", (?![^(]*\))", body)]
    table = Table(comment, kind, options=_options(suffix), suffix=suffix)
    for definition in definitions:
        table.add(*definition)
    return table


def _options(sql: str) -> dict[str, str]:
    return dict(re.findall(r"(\w+) = ([\w.]+)", sql))


if __name__ == "__main__":
    for each in DIALECTS:
        path(each).write_text(render(each), "utf-8", newline="\n")
