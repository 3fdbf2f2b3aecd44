"""The options that declare what a file leaves open."""

from __future__ import annotations

import shlex
from datetime import tzinfo
from typing import Any

from msgspec import Struct

from rota.codec.cells.values import Spelling
from rota.rules.times import load_zone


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

    @classmethod
    def of(cls, params: dict[str, Any]) -> ReadOptions:
        """Remove these options from a command's parameters, and return them."""
        return cls(**{name: value for name in cls.__struct_fields__ if (value := params.pop(name, None))})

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
