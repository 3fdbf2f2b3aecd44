"""Matches the names of a file's columns to a task's parameters, or to the fields of its only parameter."""

from __future__ import annotations

import difflib
import shlex
from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import suppress
from typing import Any, get_args, is_typeddict

from rota.codec import Signature
from rota.codec.cells.numbers import Numbers
from rota.codec.cells.row_fields import Field, Record, field_named, fold, parameter_field, record_fields, record_of
from rota.codec.cells.values import OMIT, CellType, warn_once
from rota.codec.text import one_line
from rota.codec.values import brief
from rota.errors import ArgumentsError
from rota.files.formulas import as_text
from rota.files.options import ReadOptions
from rota.files.row import Row


class Target:
    """What columns can fill: `fields` by name, and any other name if `others` is set."""

    def __init__(self, options: ReadOptions, record: Record | None = None) -> None:
        self.fields: dict[str, Field] = {} if record is None else record.fields
        self.others: Field | None = None
        self.wanted: set[str] = set()
        """The parameters and fields that get no value from the caller. An unknown column may be a misspelling of one."""
        self._record = record
        self._options = options
        self._renamed = {fold(column): name for column, name in options.rename_column}
        self._ignored = {fold(column) for column in options.ignore_column if column != "*"}

    def name_for(self, column: str) -> str | None:
        """Return the field that a column names, if exactly one fits."""
        return field_named(self.fields, self._renamed.get(fold(column), column))

    def is_declared(self, column: str) -> bool:
        """Return whether an option names the column."""
        return fold(column) in self._ignored or fold(column) in self._renamed

    def is_ignored(self, column: str) -> bool:
        """Return whether an option leaves out this column, which matches no field."""
        return fold(column) in self._ignored or "*" in self._options.ignore_column

    def missing(self, names: Iterable[str | None]) -> list[str]:
        given = set(names)
        return [name for name, field in self.fields.items() if not field.has_default and name not in given]

    def match(self, columns: Sequence[str]) -> dict[str, str]:
        """Return the field for each column that is not ignored.

        Raises `ArgumentsError` for a missing column, and for an unknown one unless every parameter has its column.
        """
        for column, name in self._options.rename_column:
            if fold(column) not in map(fold, columns):
                raise ArgumentsError(f"--rename-column: the file has no column {column!r}: pass one of {listed(columns)}")
            if self.name_for(column) is None and self.others is None:
                raise ArgumentsError(f"--rename-column: there is no parameter {name!r}: pass one of {listed(self.fields)}")
        names, unknown = {}, []
        for column in columns:
            if fold(column) in self._ignored:
                continue
            if found := self.name_for(column) or (self.others and self._renamed.get(fold(column), column)):
                names[column] = found
            elif not self.is_ignored(column):
                unknown.append(column)
        missing = self.missing(names.values())
        if unknown and names and self.wanted.issubset(names.values()):
            warn_once(f"ignoring the column{'s' * (len(unknown) > 1)} {listed(unknown)}, which no parameter matches")
        elif unknown:
            free = missing or [name for name in self.fields if name not in names.values()]
            close = next(iter(difflib.get_close_matches(unknown[0].lower(), free, 1)), "PARAM")
            raise ArgumentsError(
                f"no parameter matches the column{'s' * (len(unknown) > 1)} {listed(unknown)} (the task takes "
                f"{listed(self.fields) or 'none'}): pass --rename-column {_quoted(f'{unknown[0]}={close}')}, "
                f"--ignore-column {_quoted(unknown[0])}, or --ignore-column '*' for all such columns"
            )
        if missing:
            raise ArgumentsError(
                f"the file has no column for {listed(missing)}: add it, or pass --rename-column COLUMN={missing[0]}"
            )
        return names

    def cell_types(self, fields: dict[str, str], *, point_by_default: bool) -> dict[str, CellType]:
        """Return a reader for each of these matched columns, for one pass over the file."""
        return self._cell_types(fields, self._options, point_by_default)

    def _cell_types(self, fields: dict[str, str], options: ReadOptions, point_by_default: bool) -> dict[str, CellType]:
        has_commas = any(each.value == "," for each in options.conventions)
        shared = Numbers(options.decimal_mark, point_by_default and not has_commas)
        types = {}
        for column, name in fields.items():
            spelling = options.for_column(column).spelling
            numbers = Numbers(spelling.decimal_mark) if spelling.decimal_mark else shared
            types[column] = CellType(self.fields.get(name) or self.others or Field(Any, False), spelling, numbers)
        return types

    def csv_check(self, fields: dict[str, str]) -> Callable[[Row], bool]:
        """Return `Rows.fits_csv` for these matched columns."""
        types = self._cell_types(fields, self._options.for_outcomes(), point_by_default=True)
        readers = [(column, name, types[column].read) for column, name in fields.items()]

        def fits(row: Row) -> bool:
            texts = {column: as_text(row.cells.get(column)) for column in fields}
            with suppress(ArgumentsError, ValueError):  # comparing arrays raises the latter
                values = {name: value for column, name, read in readers if (value := read(texts[column])) is not OMIT}
                has_control = any("\r" in text or "\0" in text for text in texts.values())
                return not has_control and bool(self.arguments(values) == row.kwargs)
            return False

        return fits

    def arguments(self, values: dict[str, Any]) -> dict[str, Any]:
        """Return the keyword arguments for the values of a row. Raises `ArgumentsError` if a record refuses them."""
        return values if self._record is None else self._record.arguments(values)


def targets_of(signature: Signature, options: ReadOptions, given: Collection[str]) -> list[Target]:
    """Return the parameters as a target, followed by the fields of the only required one if it is a record."""
    target = Target(options)
    for parameter, _ in signature.parameters():
        kind = signature.annotation(parameter.name)
        has_default = parameter.default is not parameter.empty
        if parameter.kind is parameter.VAR_KEYWORD:
            if is_typeddict(kind):
                target.fields |= record_fields(kind)
            else:
                target.others = Field(get_args(kind)[1] if get_args(kind) else Any, True)
        elif parameter.kind is parameter.POSITIONAL_ONLY and not has_default:
            raise ArgumentsError(f"columns cannot fill the positional-only parameter {parameter.name!r}: remove the / after it")
        elif parameter.kind in (parameter.POSITIONAL_OR_KEYWORD, parameter.KEYWORD_ONLY):
            target.fields[parameter.name] = parameter_field(signature, parameter)
    supplied = options.constants.union(given)
    target.wanted = target.fields.keys() - supplied
    for name in supplied & target.fields.keys():
        target.fields[name] = target.fields[name]._replace(has_default=True)
    record = record_of(target.fields)
    if record is None:
        return [target]
    record_target = Target(options, record)
    record_target.wanted = (target.wanted - {record.parameter}) | record.fields.keys()
    return [target, record_target]


def best_target(targets: list[Target], columns: Sequence[str]) -> Target:
    """Return the target of which the columns name the most fields. Of equals, the record, unless a column names it."""
    counts = [len({target.name_for(column) for column in columns} - {None}) for target in targets]
    return targets[0] if counts[0] > counts[-1] else targets[-1]


def listed(names: Iterable[str]) -> str:
    every = list(names)
    return ", ".join(map(brief, every[:20])) + ", …" * (len(every) > 20)


def _quoted(text: str) -> str:
    return shlex.quote(one_line(text[:100]))
