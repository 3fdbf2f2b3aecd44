"""The options that declare what a file leaves open."""

from __future__ import annotations

import shlex
from datetime import tzinfo
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from rota.codec.cells.values import Spelling
from rota.codec.values import brief
from rota.rules.times import load_zone

MEANINGS = {"dmy": "the day first", "mdy": "the month first", ".": "a decimal point", ",": "a decimal comma"}


class Convention(Struct, frozen=True):
    """The value of an option that the rows of one column prove."""

    column: str
    option: str
    """`date_format` or `decimal_mark`."""
    value: str
    proof: str
    """A cell that fits no other value, and where it is."""

    def __str__(self) -> str:
        return f"column {brief(self.column)} is read with {MEANINGS[self.value]}, as {self.proof} shows"


class ReadOptions(Struct, frozen=True):
    input_format: str | None = None
    encoding: str | None = None
    delimiter: str | None = None
    header: str | None = None
    rename_column: tuple[tuple[str, str], ...] = ()
    ignore_column: tuple[str, ...] = ()
    decimal_mark: str | None = None
    date_format: str | None = None
    zone: str | None = None
    quoting: str | None = None
    duration_unit: str | None = None
    constants: frozenset[str] = frozenset()
    """The parameters that `--kwargs` fills, which therefore need no column."""
    conventions: tuple[Convention, ...] = ()
    """What the file's columns prove about the options that are not declared."""

    @classmethod
    def of(cls, params: dict[str, Any]) -> ReadOptions:
        """Remove these options from a command's parameters, and return them."""
        return cls(**{name: value for name in cls.__struct_fields__ if (value := params.pop(name, None))})

    def for_column(self, column: str) -> ReadOptions:
        """Return the options with this column's conventions declared."""
        return replace(self, **{each.option: each.value for each in self.conventions if each.column == column})

    def for_outcomes(self) -> ReadOptions:
        """Return the options for sending the CSV of `--wait` again, which may have lost the rows that proved a convention.

        Where columns differ, the first one counts. `Rows.fits_csv` finds the rows that would then change.
        """
        return replace(self, conventions=(), **{each.option: each.value for each in reversed(self.conventions)})

    @property
    def spelling(self) -> Spelling:
        zone: tzinfo | None = load_zone(self.zone) if self.zone else None
        return Spelling(self.decimal_mark, self.date_format, zone, self.duration_unit)

    @property
    def for_values(self) -> str:
        """The options that give cells their meaning, as on a command line."""
        mark = {".": "point", ",": "comma", None: None}[self.decimal_mark]
        given = {"decimal-mark": mark, "date-format": self.date_format, "zone": self.zone, "duration-unit": self.duration_unit}
        return shlex.join(word for name, value in given.items() if value for word in (f"--{name}", value))

    @property
    def for_parameters(self) -> list[tuple[str, str]]:
        """The options that decide what fills a parameter, each with its value. `--kwargs` is listed for each of its names."""
        return [
            *(("--rename-column", f"{column}={name}") for column, name in self.rename_column),
            *(("--ignore-column", column) for column in self.ignore_column),
            *(("--kwargs", name) for name in sorted(self.constants)),
        ]
