"""Loads the named SQL queries and the migrations.

The `.sql` files in this package hold the queries that every database runs. The files in a dialect's `queries` folder add
more queries, and override shared queries of the same name. A query can contain these placeholders:

- `{NAME}` stands for the text under `-- fragment: NAME`.
- `:never` stands for `rota.model.NEVER`.
- `{new.FIELD}` reads a field of a `NewJob` that was sent as a JSON array. The query selects such arrays from `{each_job}`.
- `{row.FIELD}` reads a field of an exported `JobRow` in the same way.
- `{end.FIELD}` is the index of a field in an `End`, which is also sent as a JSON array.

The lists of a job's columns, such as `{unfinished_columns}`, come from `rota.model.jobs.FIELDS`; see `_lists`.
In `{LIST_columns}`, a field stands for the column of its name, unless there is a fragment `LIST.FIELD`.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import get_args, get_type_hints

from rota.model import NEVER, Claimed, JobRow, NewJob
from rota.model.jobs import FIELDS, Is, fields
from rota.stores.base.search import DETAIL_LENGTH, PREVIEW_LENGTH
from rota.stores.shared.package_files import package_files
from rota.stores.sql.outcomes import End

IN_RANGES = "_in_ranges"
"""The name suffix of the form of a Postgres query that avoids dead index entries; see `rota.stores.postgres.ranges`.

In that form, `{X}` stands for the fragment `X_in_ranges`, if any.
"""
AMONG_HELD = "_among_held"
"""The name suffix of a query over held jobs. In such a query, `{X}` stands for the fragment `X_among_held`, if any."""
PREVIEW = "_preview"
"""The name suffix of the second form of each query in `_PREVIEWED`. That form reads only the beginning of large values."""
DETAIL = "_detail"
"""The name suffix of the form of `get` that cuts large values at `DETAIL_LENGTH` instead of `PREVIEW_LENGTH`."""
PLAIN = "plain_"
"""The name prefix of the form of a claim query that implements `ClaimRequest.plain_only`."""

_PREVIEWED = ("get", "find", "find_failed", "find_key", "latest", "links", "named_links", "steps", "timed_steps")
_NAMED = re.compile(r"^-- (name|fragment): ([\w.]+)\n", re.MULTILINE)
_INCLUDE = re.compile(r"\{([\w.]+)\}")
_COMMENT = re.compile(r"\n\s*--.*")
_STATEMENT_END = re.compile(r";[ \t]*(?:\n(?![ \t]+\S|end\b)|\Z)")
_ABSENT: dict[object, str] = {int: "cast(null as bigint)", bool: "false"}
"""The placeholder to select, by type, if a table has no column for a field. Any other type gets a null of type text."""
_CASTS: dict[object, str] = {int: "::bigint", bool: "::boolean"}
_STORES = Path(__file__).parents[1]


@cache
def load(dialect: str) -> Mapping[str, str]:
    """Return the text of each query of a dialect, without comments."""
    files = [*package_files(_STORES / "sql", "**/*.sql"), *package_files(_STORES / dialect / "queries", "**/*.sql")]
    sections = [section for file in files for section in _sections(file.read_text("utf-8"))]
    fragments = {name: text for kind, name, text in sections if kind == "fragment"} | _field_fragments(dialect)
    fragments |= _lists(fragments)

    def expand(text: str, suffix: str) -> str:
        """Replace each `{NAME}` by its fragment, preferring the one whose name ends in `suffix`."""

        def include(found: re.Match[str]) -> str:
            name = found[1]
            return expand(fragments.get(name + suffix) or fragments[name], suffix)

        return _INCLUDE.sub(include, text)

    written = {name: text for kind, name, text in sections if kind == "name"}
    written |= _plain_claims(written)
    texts = {name: expand(text, _fragment_suffix(name)) for name, text in written.items()}
    # A preview reads one character more than is shown, so that a reader can see that the value was cut.
    for name in _PREVIEWED:
        texts[name + PREVIEW] = expand(written[name], PREVIEW).replace(":preview", str(PREVIEW_LENGTH + 1))
    texts["get" + DETAIL] = expand(written["get"], PREVIEW).replace(":preview", str(DETAIL_LENGTH + 1))
    if dialect == "postgres":
        in_ranges = {}
        for name, text in written.items():
            if name.endswith(AMONG_HELD):
                continue
            form = expand(text, IN_RANGES)
            if form != texts[name]:
                in_ranges[name + IN_RANGES] = form
        # If a file has a query with the same name as a generated form, the file's query wins.
        texts = in_ranges | texts
    # `succeed_one` is `succeed` for a single id. On a caller's connection, Postgres plans a query with an array parameter anew
    # each time, which costs as much as running the query.
    texts["succeed_one"] = texts["succeed"].replace("id in :ids", "id = :job_id")
    # `succeed_many` fails on a twin, and its worker then writes the outcomes one by one. Skipping twins slows every row.
    texts["succeed_many"] = texts["succeed"].replace(expand("{unless_twin}", ""), "")
    return {name: text.replace(":never", str(NEVER)) for name, text in texts.items()}


@cache
def migrations(dialect: str) -> Sequence[tuple[int, str, str]]:
    """Return the number, name and text of each migration of a dialect, in order."""
    scripts = package_files(_STORES / dialect / "migrations", "*.sql")
    return [(int(file.name.split("_")[0]), file.name.removesuffix(".sql"), file.read_text("utf-8")) for file in scripts]


def statements(text: str) -> list[str]:
    """Split SQL into statements at each semicolon that ends a line.

    If the next line is indented or starts with `end`, the semicolon is in the body of a trigger or function and ends nothing.
    """
    return [part for piece in _STATEMENT_END.split(_without_comments(text)) if (part := piece.strip())]


def _plain_claims(written: Mapping[str, str]) -> dict[str, str]:
    """Return the `PLAIN` form of each claim query that has one. `written` has the queries as they are written in the files."""
    return {
        PLAIN + name: text.replace("{ids_within_max_bytes}", "{ids_if_plain}")
        for name, text in written.items()
        if "{ids_within_max_bytes}" in text and name not in ("claim_skipping", "claim_items")
    }


def _fragment_suffix(query: str) -> str:
    """Return the ending of a query's name that selects its fragments, or an empty string."""
    for suffix in (IN_RANGES, AMONG_HELD):
        if query.endswith(suffix):
            return suffix
    return ""


def _lists(written: Mapping[str, str]) -> dict[str, str]:
    """Return the fragments that list a job's fields. `written` has the other fragments.

    Each list has four forms. `{LIST_columns}` has the columns, and `{j.LIST_columns}` has the columns of the table `j`.
    `{new.LIST_columns}` and `{row.LIST_columns}` read the same fields from a job that was sent as JSON.

    The lists that `copied` builds are for queries that copy the fields unchanged. Such a list excludes each field whose value
    the queries have to compute themselves.
    """
    hints = get_type_hints(JobRow)

    def read(table: Is) -> dict[str, str]:
        """Return what selects each field from a table: its column, or a placeholder if the table has none."""
        absent = {name: f"{_ABSENT.get(_type(hint), 'cast(null as text)')} as {name}" for name, hint in hints.items()}
        return {name: name if table in field.traits else absent[name] for name, field in FIELDS.items()}

    def copied(traits: Is, *excluded: str) -> dict[str, str]:
        """Return the fields that have all of `traits`, except the `excluded` fields. Each is selected by its own name."""
        return {name: name for name in fields(traits) if name not in excluded}

    claimed_columns = ["looks" if name == "unknown_releases" else name for name in Claimed.__struct_fields__]
    claimed = {name: name for name in claimed_columns}
    linked = ("sequence", "halt")  # written with the job's links
    lists = {
        "unfinished": read(Is.UNFINISHED) | {"held_key": "held_key"},
        "finished": read(Is.FINISHED) | {"held_key": "cast(null as text)"},
        "claimed": claimed,
        "candidate": claimed,
        "given": copied(Is.GIVEN, *linked),
        "requeued": copied(Is.GIVEN | Is.FINISHED, "sequence", "key"),
        "replaced": copied(Is.REPLACED),
        "kept": copied(Is.UNFINISHED | Is.FINISHED, "state", "due", "reason"),
        "loaded_unfinished": copied(Is.UNFINISHED, "state", "held_by", "halt", "listening"),
        "loaded_finished": copied(Is.FINISHED, "halt"),
    }
    fragments = {}
    for list_name, columns in lists.items():
        expressions = (written.get(f"{list_name}.{name}", text) for name, text in columns.items())
        fragments[f"{list_name}_columns"] = ", ".join(expressions)
        fragments[f"j.{list_name}_columns"] = ", ".join(f"j.{name}" for name in columns)
        for record in ("new", "row"):
            fragments[f"{record}.{list_name}_columns"] = ", ".join(f"{{{record}.{name}}}" for name in columns)
    return fragments


def _type(hint: object) -> object:
    """Return the type of a field, without `None`."""
    members = get_args(hint)
    return members[0] if members else hint


def _field_fragments(dialect: str) -> dict[str, str]:
    """Return the expression that reads each field of a job, which is sent as a JSON array in the order of its fields."""
    records = {"new": get_type_hints(NewJob), "row": get_type_hints(JobRow) | {"unknown_releases": int, "ticket": int}}
    fragments = {f"end.{name}": str(at) for at, name in enumerate(End.__struct_fields__)}
    for record, hints in records.items():
        for at, (name, hint) in enumerate(hints.items()):
            if dialect == "sqlite":
                expression = f"json_extract(value, '$[{at}]')"
            else:
                cast = "::uuid" if name == "id" else _CASTS.get(_type(hint), "")
                expression = f"(job ->> {at}){cast}"
            fragments[f"{record}.{name}"] = expression
    return fragments


def _sections(text: str) -> list[tuple[str, str, str]]:
    """Return the kind, name and text of each query and fragment, without comments."""
    # The split returns the file's header, and then three pieces for each section.
    _, *pieces = _NAMED.split(text)
    kinds, names, bodies = pieces[::3], pieces[1::3], pieces[2::3]
    return list(zip(kinds, names, map(_without_comments, bodies), strict=True))


def _without_comments(text: str) -> str:
    """Drop the lines that are comments. The pattern starts with a line break, which is several times faster than `^`."""
    return _COMMENT.sub("", f"\n{text}").strip()
