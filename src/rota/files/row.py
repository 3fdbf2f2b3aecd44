"""What reading a file gives."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Protocol

from msgspec import Struct


class Row(Struct):
    line: int
    """The line of the file on which the row starts, from 1."""
    cells: dict[str, Any]
    """The values as the file has them, by column."""
    kwargs: dict[str, Any]
    """The typed arguments. Empty if there is an error."""
    error: str | None = None
    """Names the line, the column and the way out."""


class Rows(Protocol):
    columns: list[str]
    """The names as the file has them, including ignored columns."""

    def __iter__(self) -> Iterator[Row]: ...

    def fits_csv(self, row: Row) -> bool:
        """Return whether the row's cells would give the same arguments from a CSV file, which has no types and no null."""
        ...
