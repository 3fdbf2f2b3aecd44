"""What reading a file gives."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Protocol

from msgspec import Struct

from rota.codec.cells.values import CellType


class Row(Struct):
    line: int
    """The line of the file on which the row starts, or its position in a JSON array, from 1."""
    cells: dict[str, Any]
    """The values as the file has them, by column."""
    kwargs: dict[str, Any]
    """The typed arguments. Empty if there is an error."""
    error: str | None = None
    """Names the line, the column and the way out."""


class Rows(Protocol):
    columns: list[str]
    """The names as the file has them, including ignored columns."""
    unit: str
    """What `Row.line` counts: `line` or `item`."""

    def __iter__(self) -> Iterator[Row]: ...

    def cell_types(self) -> dict[str, CellType]:
        """Return a new reader for each column that is used."""
        ...

    def fits_csv(self, row: Row) -> bool:
        """Return whether the row's cells would give the same arguments from a CSV file, which has no types and no null."""
        ...
