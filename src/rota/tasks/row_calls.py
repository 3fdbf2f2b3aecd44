"""Builds the job for a row, which has arguments by name or in order, and for an item of `map`, which may be one."""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import cache, cached_property, lru_cache
from inspect import Parameter
from typing import Any

from rota._utils.modules import imported_module
from rota.codec import Signature
from rota.codec.cells.numbers import Numbers
from rota.codec.cells.objects import is_missing
from rota.codec.cells.row_fields import Field, Record, field_named, parameter_field, record_of
from rota.codec.cells.values import OMIT, CellType, Spelling
from rota.codec.values import brief, is_model
from rota.errors import ArgumentsError, PayloadTooLarge
from rota.model import NewJob
from rota.tasks.dependencies.calls import by_name

log = logging.getLogger("rota")

_POSITIONAL = (Parameter.POSITIONAL_ONLY, Parameter.POSITIONAL_OR_KEYWORD)
NewJobOf = Callable[[tuple[Any, ...], dict[str, Any]], NewJob]
"""Builds the job for these positional and keyword arguments."""


class TableRow(dict[str, Any]):
    """A row of a DataFrame or a query. Unlike a dict, it is known to be a row."""


class RowCalls:
    """Serves one `enqueue_many` or `map`. Every job also gets the `constants`."""

    def __init__(self, task: str, signature: Signature, new_job: NewJobOf, constants: Mapping[str, Any] | None = None) -> None:
        self._task, self._signature, self._new_job = task, signature, new_job
        self._constants = by_name(constants or {})
        self._cell_type = cache(self._cell_type_of)
        self._plan = cache(self._plan_for)
        self._named_by = lru_cache(64)(self._parameters_named_by)
        self._has_warned = False

    def for_item(self, item: tuple[Any, ...]) -> NewJob:
        """A single dict, row or tuple supplies several arguments, unless the first parameter takes it whole."""
        row = _as_row(item[0]) if len(item) == 1 else None
        if row is None and not (len(item) == 1 and isinstance(item[0], tuple)):
            return self._for_values(item)
        first = self._signature.parameter_at(0)
        unclear = first.name if first is not None and first.annotation in (first.empty, Any, "Any") else None
        if unclear and row is not None and self._fills(unclear, row):
            return self.for_row(row)
        try:
            job = self._whole(item[0], row)
        except ArgumentsError:
            if row is None and unclear and self._needs_only(unclear):  # like the tuples that have no missing value
                return self._job((tuple(None if is_missing(each) else each for each in item[0]),), {})
            if row is None:
                return self._for_tuple(item[0])
            if self._record is not None or self._named_by(tuple(row)):
                return self.for_row(row)
            raise
        if unclear:
            self._check_whole(unclear, item[0] if row is None else row)
        return job

    def for_row(self, row: Mapping[str, Any]) -> NewJob:
        """Values are read like the cells of a file, because a `DictReader` gives only text and pandas has no `None`."""
        record, names = self._plan(tuple(by_name(row)))
        columns = dict(zip(names, row, strict=True))
        cells = {name: self._read(name, column, record, row[column], CellType.read_value) for name, column in columns.items()}
        with suppress(ArgumentsError):  # a record's own code may convert the values, so it sees them unchanged first
            return self._job_of(record, cells)
        for name, column in columns.items():
            try:
                cells[name] = self._read(name, column, record, cells[name], CellType.convert)
            except ArgumentsError:
                if not (record and is_model(record.cls)):  # Pydantic accepts more, and names what it refuses
                    raise
        try:
            return self._job_of(record, cells)
        except ArgumentsError as error:
            if record or isinstance(error, PayloadTooLarge):
                raise
            for name, column in columns.items():
                if column != name and (kind := self._cell_type(name, False)):  # the task's error names only the parameter
                    kind.check(cells[name], column)
            raise

    def _job_of(self, record: Record | None, cells: dict[str, Any]) -> NewJob:
        values = {name: value for name, value in cells.items() if value is not OMIT}
        return self._job((), record.arguments(values) if record else values)

    def _fills(self, first: str, row: Mapping[str, Any]) -> bool:
        """Return whether a row fills the first parameter by name. A dict, which may be its value, must be exact."""
        if isinstance(row, TableRow):
            return first in self._named_by(tuple(row))
        return first in row and all(map(self._is_parameter, row))

    def _parameters_named_by(self, columns: tuple[object, ...]) -> set[str]:
        return {name for column in columns if (name := field_named(self._fields, str(column)))}

    def _whole(self, item: Any, row: Mapping[str, Any] | None) -> NewJob:
        try:
            return self._job((item,), {})
        except ArgumentsError:
            if row is None or not (isinstance(row, TableRow) or any(map(is_missing, row.values()))):
                raise
        return self._job(({key: None if is_missing(value) else value for key, value in row.items()},), {})

    def _check_whole(self, first: str, item: Mapping[str, Any] | tuple[Any, ...]) -> None:
        """Refuse or report an item that an unannotated parameter takes whole, if it could also be a row."""
        if isinstance(item, Mapping):
            fits = [self._is_parameter(key) for key in item]
            could_be_row = not self._has_warned and bool(self._named_by(tuple(item)))
            must_decide = any(fits) and all(fits)
        else:
            could_be_row = len(item) > 1 and self._signature.parameter_at(len(item) - 1) is not None
            must_decide = False
        subject = f"the argument {first} of {self._task}"
        if must_decide:
            raise ArgumentsError(f"the dict could be {subject}, or all its arguments by name: annotate {first}")
        if could_be_row and not self._has_warned:
            self._has_warned = True
            log.warning("map passes each item whole as %s, although it may be a row of arguments: annotate %s", subject, first)

    def _for_tuple(self, values: tuple[Any, ...]) -> NewJob:
        names = list(self._record.fields) if self._record else self._positional_names(len(values))
        if len(names) < len(values):
            return self._job(values, {})
        return self.for_row(dict(zip(names, values, strict=False)))

    def _for_values(self, values: tuple[Any, ...]) -> NewJob:
        """Pass a value to each parameter. Only what they refuse is converted, and text is never parsed."""
        try:
            return self._job(values, {})
        except ArgumentsError:
            if len(names := self._positional_names(len(values))) < len(values):
                raise
        pairs = zip(names, values, strict=True)
        return self._job_of(None, {name: self._read(name, name, None, value, CellType.convert) for name, value in pairs})

    def _read(self, name: str, column: str, record: Record | None, value: Any, read: Callable[[CellType, Any], Any]) -> Any:
        if (kind := self._cell_type(name, record is not None)) is None:
            return None if is_missing(value) else value
        try:
            return kind.missing() if is_missing(value) else read(kind, value)
        except ArgumentsError as error:
            parsed_text = read is CellType.read_value and isinstance(value, str)  # its errors name the options for files
            advice = ". In Python, convert the value yourself" if parsed_text else ""
            raise ArgumentsError(f"{column}: {error}{advice}") from None

    def _job(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> NewJob:
        if both := self._constants.keys() & kwargs.keys():
            raise ArgumentsError(f"{min(both)} is in the row and in kwargs: remove one of them")
        try:
            return self._new_job(args, self._constants | kwargs)
        except ArgumentsError:
            raise
        except TypeError as error:  # a Django task's, for a value that is not JSON
            raise ArgumentsError(str(error)) from error

    def _plan_for(self, columns: tuple[str, ...]) -> tuple[Record | None, list[str]]:
        """Return the record that these columns fill, if any, and the name for each column."""
        record = None if self._record is None or self._record.parameter in columns else self._record
        if record is None and any(each.kind is each.VAR_KEYWORD for each, _ in self._signature.parameters()):
            return None, list(columns)
        fields = record.fields if record else self._fields
        names = [field_named(fields, column) or column for column in columns]
        if unknown := [name for name in names if record and name not in fields]:
            raise ArgumentsError(f"no field matches the column {brief(unknown[0])} ({', '.join(fields)}): remove or rename it")
        if len(set(names)) < len(names):
            raise ArgumentsError(f"several columns are for {max(names, key=names.count)}: keep one")
        return record, names

    def _cell_type_of(self, name: str, in_record: bool) -> CellType | None:
        field = (self._record.fields if in_record and self._record else self._fields).get(name)
        return None if field is None else CellType(field, Spelling(), Numbers(None))

    def _needs_only(self, first: str) -> bool:
        return all(field.has_default or name == first or name in self._constants for name, field in self._fields.items())

    def _is_parameter(self, name: object) -> bool:
        return isinstance(name, str) and self._signature.has_parameter(name)

    def _positional_names(self, count: int) -> list[str]:
        """Return the names of up to this many first parameters, if they can be passed by name too."""
        first = [each for each, _ in self._signature.parameters() if each.kind in _POSITIONAL][:count]
        return [each.name for each in first if each.kind is each.POSITIONAL_OR_KEYWORD]

    @cached_property
    def _fields(self) -> dict[str, Field]:
        parameters = (each for each, _ in self._signature.parameters() if self._is_parameter(each.name))
        return {each.name: parameter_field(self._signature, each) for each in parameters}

    @cached_property
    def _record(self) -> Record | None:
        return record_of({name: field for name, field in self._fields.items() if name not in self._constants})


def _as_row(item: Any) -> Mapping[str, Any] | None:
    """Return an item whose values have names as a mapping."""
    if isinstance(item, Mapping):
        return item
    if (sqlite3 := imported_module("sqlite3", "Row")) is not None and isinstance(item, sqlite3.Row):
        names = item.keys()
    elif hasattr(type(item), "_asdict"):  # a named tuple, or a row of SQLAlchemy
        names = item._fields
    else:
        return None
    if len(row := TableRow(zip(names, item, strict=True))) < len(names):
        raise ArgumentsError(f"the row has several columns named {max(names, key=names.count)}: rename them")
    if type(item).__name__ == "Pandas":  # `itertuples` adds it
        row.pop("Index", None)
    return row
