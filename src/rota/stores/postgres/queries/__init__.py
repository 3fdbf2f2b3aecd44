"""Compiles the named queries for Postgres: numbered parameters, casts and schema-qualified tables."""

from __future__ import annotations

import re
import zlib
from collections.abc import Callable, Sequence
from typing import Any

from rota.stores.base.dialect import Params
from rota.stores.postgres import jit
from rota.stores.sql import queries

_TABLE = re.compile(
    r"\brota_(?:jobs|history|attempts|workers|tasks|rooms|places|tallies|slots|limits|queues|schedules|metrics|logs|keys|"
    r"key_sizes|resizes|pruning|sequence_locks|check_ticket|carry_\w+|track_debounced|"
    r"links|end_links|finished_counts|count_finished|check_worker|migrations|watches|stored_schedules|notify_watchers|enqueue|mark_changed)\b"
)
# Matches `:name` and `in :name`, but not the cast `::type`.
_PARAMETER = re.compile(r"(?:\bin )?(?<!:):([a-z_]+)")
_UUID = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}").fullmatch

_TYPES = {
    **dict.fromkeys(("completions", "held", "jobs", "reports", "positions"), "jsonb"),
    **dict.fromkeys(("cooldowns", "partitions", "permit_ids", "permits", "positions"), "jsonb"),
    **dict.fromkeys(("adopted", "asleep", "durable", "among_live", "among_finished", "key_waiting", "skip_paused"), "boolean"),
    **dict.fromkeys(("takes_requests", "quiet", "keeps_escaped", "shielded", "has_steps"), "boolean"),
    "worker_request": "text",
    **dict.fromkeys(("age", "delay", "lease", "limit", "many", "pid", "run_at", "span", "until", "now", "wait"), "bigint"),
    **dict.fromkeys(
        ("settled_at", "next_at", "read_next_at", "keep_until", "last_at", "missed", "since", "started_at", "took"), "bigint"
    ),
    **dict.fromkeys(("priority", "max_attempts", "concurrency", "excuse", "needs", "number", "supports"), "integer"),
    **dict.fromkeys(("job_id", "before", "since_id", "successor"), "uuid"),
    **dict.fromkeys(("names", "queues", "states", "workers", "limited", "kept_names"), "text[]"),
    **dict.fromkeys(("entries", "ranges", "held_ranges"), "jsonb"),
    **dict.fromkeys(("position", "expires", "expires_at", "max_due", "max_bytes", "first_due", "first_expiry"), "bigint"),
    **dict.fromkeys(("count", "records_starts", "at_most_once", "attempted", "by_key", "others"), "boolean"),
    "spared": "integer",
    "burst": "integer",
    "job_version": "integer",
    "listener": "bigint",
    "needed_items": "bigint",
    "poll": "bigint",
    "rowids": "text[]",
    "ids": "uuid[]",
}
"""The types of parameters that are not text. Every parameter is cast, so that a null has a type too."""

_TEXT, _BINARY = 0, 1

QUERY_MARKER = "/* rota */ "
"""Prefix of the queries on Rota's own connections, except COPY. Workers of all versions look for it in `pg_stat_activity`."""


class Query:
    """A query with numbered parameters: `$1` is the first of `names`."""

    def __init__(self, name: str, text: str, qualify: Callable[[str], str]) -> None:
        self.name = f"rota_{name}".encode()
        """The name of its prepared statement."""
        self.names: list[str] = []
        self.unqualified = _PARAMETER.sub(self._numbered, text)
        # Tables are qualified last, because a schema name may contain something that looks like a parameter.
        self.text = qualify(self.unqualified).encode()
        self.marked = QUERY_MARKER.encode() + self.text
        # The text format would silently truncate a string at a null character. In binary format the server rejects it.
        self.formats = [_BINARY if _type(parameter) == "text" else _TEXT for parameter in self.names]
        self._writers = [(parameter, _WRITERS.get(_type(parameter))) for parameter in self.names]

    def values(self, params: Params) -> list[bytes | None]:
        """Return the encoded parameters, in order. A value without a writer, such as a number, is sent as its `str`."""
        return [
            None if (value := params[name]) is None else (write(value) if write else str(value).encode())
            for name, write in self._writers
        ]

    def _numbered(self, found: re.Match[str]) -> str:
        """Return the SQL for one `:name`. A null `:now` reads the server's clock, and `in :name` takes an array."""
        name = found[1]
        if name not in self.names:
            self.names.append(name)
        number = f"${self.names.index(name) + 1}::{_type(name)}"
        if name == "now":
            return f"coalesce({number}, (extract(epoch from statement_timestamp()) * 1000000)::bigint)"
        return f"= any({number})" if found[0].startswith("in ") else number


class QueryCatalog:
    """The named queries for one schema, whose name may be any string."""

    def __init__(self, schema: str, notify: bool = True) -> None:
        self.schema = schema
        self._notify = notify
        self.quoted = '"{}"'.format(schema.replace('"', '""'))
        self.channel = f"rota_{zlib.crc32(schema.encode()):08x}"
        """The schema's NOTIFY channel, hashed so that it is a short identifier. A collision only causes spurious wake-ups."""
        self._cache: dict[str, Query] = {}

    def __getitem__(self, name: str) -> Query:
        """Return the named query. It is compiled on first use, since most programs need only a few."""
        query = self._cache.get(name)
        if query is None:
            source = jit.QUERIES.get(name) or queries.load("postgres")[name]
            # These two are constants of the store, so they are written into the text and not sent as parameters.
            text = source.replace(":channel", f"'{self.channel}'").replace(":notifies", str(self._notify).lower())
            query = Query(name, text, self.qualify)
            self._cache[name] = query
        return query

    def table(self, name: str) -> str:
        """Return a table's name, qualified with the quoted schema."""
        return f"{self.quoted}.{name}"

    def qualify(self, text: str) -> str:
        return _TABLE.sub(lambda found: self.table(found[0]), text)


def _type(name: str) -> str:
    return _TYPES.get(name, "text")


def _uuid(value: str) -> bytes | None:
    """Encode an invalid id as null, so that a page with such a cursor starts at the newest job."""
    return value.encode() if _UUID(value) else None


def _array(values: Sequence[str]) -> bytes:
    quoted = ('"{}"'.format(value.replace("\\", "\\\\").replace('"', '\\"')) for value in values)
    return "{{{}}}".format(",".join(quoted)).encode()


def _ids(values: Sequence[str]) -> bytes:
    """Encode an array of ids, leaving out strings that are not UUIDs and so match no job."""
    return "{{{}}}".format(",".join(filter(_UUID, values))).encode()


_WRITERS: dict[str, Callable[[Any], bytes | None]] = {"text": str.encode, "uuid": _uuid, "text[]": _array, "uuid[]": _ids}
"""The encoder of each parameter type that needs one. Numbers, booleans and JSON texts are sent as their `str`."""
