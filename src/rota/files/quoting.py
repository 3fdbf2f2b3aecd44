"""Splits lines into cells: with CSV's quotes, as they are, or with the backslash escapes of PostgreSQL and MySQL."""

from __future__ import annotations

import csv
import re
from collections.abc import Iterable, Iterator
from typing import Any

from rota.files.text import MAX_LINE

QUOTINGS = ("csv", "none", "backslash")

_ESCAPE = re.compile(rb"(?s)\\(?:([0-3][0-7]{2}|[0-7]{1,2})|x([0-9A-Fa-f]{1,2})|(.))")
_CONTROLS = {b"b": b"\b", b"f": b"\f", b"n": b"\n", b"r": b"\r", b"t": b"\t", b"v": b"\v"}


class Null(str):
    """The cell `\\N`. The same text with an escaped backslash is a plain string."""

    __slots__ = ()


NULL = Null("\\N")


class Cells(Iterator[list[str]]):
    """Yields the cells of each row. Raises `csv.Error` for a row that cannot be split, and goes on after it."""

    def __init__(
        self, lines: Iterable[str], delimiter: str, quoting: str | None, *, padded: bool = False, strict: bool = False
    ) -> None:
        self._lines, self._delimiter, self._is_escaped = self._recorded(lines), delimiter, quoting == "backslash"
        mode: Any = csv.QUOTE_NONE if quoting == "none" else csv.QUOTE_MINIMAL
        self._reader = csv.reader(self._lines, delimiter=delimiter, quoting=mode, skipinitialspace=padded, strict=strict)
        self._cell = re.compile(rf"(?s)((?:[^\\{re.escape(delimiter)}]|\\.)*+){re.escape(delimiter)}")
        self.count = 0
        """The number of lines that have been read."""
        self.lines: list[str] = []
        """The lines of the last row."""
        self.has_ended = False
        """Whether the end of a table in a dump has been read, and no text since."""

    def __next__(self) -> list[str]:
        self.lines = []
        if not self._is_escaped:
            return next(self._reader)
        line = next(self._lines)
        size = 0
        while (len(line) - len(line[:-1].rstrip("\\"))) % 2 == 0:  # MySQL escapes a line break itself
            if (size := size + len(line)) > MAX_LINE or not (line := next(self._lines, "")):
                raise csv.Error("the line ends with a backslash")
        text = "".join(self.lines)[:-1]
        self.has_ended = text == "\\." or (self.has_ended and not text)
        if self.has_ended:
            return []
        return [NULL if cell == NULL else _unescaped(cell) for cell in self._cell.findall(text + self._delimiter)]

    def _recorded(self, lines: Iterable[str]) -> Iterator[str]:
        for line in lines:
            self.count += 1
            self.lines.append(line)
            yield line


def _unescaped(cell: str) -> str:
    try:
        return _ESCAPE.sub(_byte, cell.encode()).decode() if "\\" in cell else cell
    except UnicodeDecodeError:
        raise csv.Error("its escaped bytes are not UTF-8") from None


def _byte(escape: re.Match[bytes]) -> bytes:
    octal, hexadecimal, other = escape.groups()
    return _CONTROLS.get(other, other) if other else bytes([int(octal, 8) if octal else int(hexadecimal, 16)])
