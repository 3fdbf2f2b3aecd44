"""Reads JSON Lines files, which have one object on each line, and JSON arrays of objects."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from typing import Any

from msgspec import MsgspecError, Raw
from msgspec.json import Decoder

from rota.codec.cells.values import OMIT, CellType
from rota.codec.typed_json import MAX_DEPTH, RefusedJson, check_typed
from rota.codec.values import brief
from rota.errors import ArgumentsError
from rota.files.columns import Target, best_target, listed
from rota.files.row import Row
from rota.files.text import MAX_LINE, TextFile
from rota.files.written import check_not_redacted

TO_LINES = "put each object on a line, as jq -c '.[]' does"

_MAX_KEYS = 10_000
_RAW = Decoder(dict[str, Raw])
_ARRAY = Decoder(list[Raw])
_PLAIN = Decoder(dict[str, Any])
_KEY_ENDS = re.compile(r'"\s*:').findall
_WHOLE_TABLE = (
    "the file may be a whole table in one object, as pandas' to_json writes by default: "
    'for a job for each row, write it with orient="records", lines=True'
)


class JsonRows:
    def __init__(self, file: TextFile, targets: list[Target], *, is_array: bool = False) -> None:
        self._file = file
        self._items = _array_items(file) if is_array else None
        self.unit = "item" if is_array else "line"
        keys: dict[str, Raw] = {}
        for line in self._objects():
            with suppress(MsgspecError, RecursionError):  # iterating reports the line
                keys |= _RAW.decode(line)
            if len(keys) > _MAX_KEYS:
                raise ArgumentsError(f"the objects have over {_MAX_KEYS:,} different keys: use the parameters' names as keys")
        self.columns = list(keys)
        self._target = best_target(targets, self.columns)
        self._fields = self._target.match(self.columns) if keys else {}
        self._unknown = {key for key in keys if key not in self._fields and not self._target.is_ignored(key)}
        self._required = frozenset(self._target.missing(()))
        self._fits_csv = self._target.csv_check(self._fields)

    def fits_csv(self, row: Row) -> bool:
        return self._fits_csv(row)

    def cell_types(self) -> dict[str, CellType]:
        return self._target.cell_types(self._fields, point_by_default=True)

    def __iter__(self) -> Iterator[Row]:
        types = {key: (self._fields[key], kind) for key, kind in self.cell_types().items()}
        lines = ((number, line) for number, line in enumerate(self._objects(), 1) if not line.isspace())
        rows = (self._row(number, line, types) for number, line in lines)
        first = list(islice(rows, 2))
        if self._items is None and len(first) == 1 and _may_be_table(first[0].cells):
            if first[0].error:
                first[0].error += f"; {_WHOLE_TABLE}"
            elif any(kind.takes_text for _, kind in types.values()):  # no annotation has confirmed the objects
                first[0].error = f"{_WHOLE_TABLE}; if it is one row, put it between [ and ]"
        yield from first
        yield from rows

    def _objects(self) -> Iterator[str]:
        if self._items is None:
            return self._file.lines()
        return (bytes(item).decode() for item in self._items)

    def _row(self, number: int, line: str, types: dict[str, tuple[str, CellType]]) -> Row:
        place = f"{self.unit} {number}"
        try:
            cells = _PLAIN.decode(line)
            raws = _RAW.decode(line)
            if len(_KEY_ENDS(line)) > len(cells) or line.count("[") > MAX_DEPTH:
                check_typed(line)
        except (MsgspecError, RecursionError) as error:
            advice = "write one whole object on each line, and check that the file is complete"
            if self._items is not None:
                advice = "write each row as an object, with the parameters' names as keys"
            return Row(number, {}, {}, f"{place} is not a JSON object ({error}): {advice}")
        except RefusedJson as error:
            return Row(number, {}, {}, f"{place}: {error}")
        values: dict[str, Any] = {}
        for key, value in cells.items():
            if key in types:
                name, kind = types[key]
                if name in values:
                    return Row(number, cells, {}, f"{place} has several keys for {name!r}: keep one")
                try:
                    check_not_redacted(key, value)
                    values[name] = kind.read_json(raws[key], value)
                except ArgumentsError as error:
                    return Row(number, cells, {}, f"{place}, column {brief(key)}: {error}")
        if not values.keys() >= self._required:
            return Row(number, cells, {}, f"{place} has no key {listed(self._target.missing(values))}: add it")
        # Each line has its own keys, so a key can be misspelled here although another line has the right one.
        if (unknown := self._unknown.intersection(cells)) and (absent := self._target.wanted.difference(values)):
            problem = f"{place} has no key {listed(sorted(absent))}, and no parameter matches {listed(sorted(unknown))}"
            return Row(number, cells, {}, f"{problem}: correct the {self.unit}, or pass --ignore-column")
        try:
            return Row(number, cells, self._target.arguments({name: each for name, each in values.items() if each is not OMIT}))
        except ArgumentsError as error:
            return Row(number, cells, {}, f"{place}: {error}")


def _array_items(file: TextFile) -> list[Raw]:
    """An array is held in memory. It has the bound of a line, because programs often write it on one."""
    text = bytearray()
    size = 0
    for line in file.lines():
        size += len(line)
        if size > MAX_LINE:
            raise ArgumentsError(f"the JSON array has over {MAX_LINE:,} characters: {TO_LINES}")
        text += line.encode()
    try:
        return _ARRAY.decode(text)
    except (MsgspecError, RecursionError) as error:
        raise ArgumentsError(f"the file is not one JSON array ({error}): check that it is complete, or {TO_LINES}") from None


def _may_be_table(cells: dict[str, Any]) -> bool:
    """Return whether each value could be a column: an object with the keys of one index."""
    columns = list(cells.values())
    if not columns or not all(isinstance(each, dict) and each and each.keys() == columns[0].keys() for each in columns):
        return False
    return len(columns) > 1 or all(key.isdigit() for key in columns[0])
