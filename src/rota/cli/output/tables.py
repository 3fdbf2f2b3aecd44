"""Text tables, truncated to fit a terminal and complete in a file or pipe. A row maps column names to cells."""

from __future__ import annotations

import shutil
import sys
import unicodedata
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from textwrap import wrap

from rota.cli.output.console import Styled, echo, styled
from rota.codec.text import visible

_GAP = 2
"""Spaces between two columns."""
_MIN_WIDTH = 12
"""Minimum width to which a flexible column is truncated."""
_MAX_END = 26
"""The most characters that a column keeps free for the end of a dotted name."""


@dataclass(frozen=True)
class Column:
    """A table column.

    - `flexible`: may be truncated to fit.
    - `drop`: omitted if the table is too wide, highest value first; 0 means never.
    - `cut_middle`: truncate in the middle, for values that share a prefix. A dotted name, as a task has, keeps its last part.
    """

    name: str
    flexible: bool = False
    drop: int = 0
    right: bool = False
    cut_middle: bool = False


@dataclass(frozen=True)
class Cell:
    """A table cell with a style."""

    text: str
    colour: str | None = None
    bold: bool = False


Row = Mapping[str, Cell | str]


def name_column(name: str, drop: int = 0) -> Column:
    """Return a column for names, which are truncated in the middle."""
    return Column(name, flexible=True, drop=drop, cut_middle=True)


def select_columns(columns: Iterable[Column], *names: str) -> list[Column]:
    """Return the named columns, in the given order."""
    by_name = {column.name: column for column in columns}
    return [by_name[name] for name in names]


def write_table(columns: Sequence[Column], rows: Sequence[Row]) -> None:
    """Print the header and rows to stdout."""
    for line in table_lines(columns, rows, screen_width()):
        echo(line)


def table_lines(columns: Sequence[Column], rows: Sequence[Row], width: int | None) -> list[Styled]:
    """Return the header and rows as lines of at most `width` characters, or untruncated if `width` is `None`."""
    values = [[row[column.name] for column in columns] for row in rows]
    cells = [[cell if isinstance(cell, Cell) else Cell(cell) for cell in row] for row in values]
    shown = [[_one_line(cell.text) for cell in row] for row in cells]
    natural = [max([_width(column.name), *(_width(row[index]) for row in shown)]) for index, column in enumerate(columns)]
    minimums = [_minimum(column, [row[index] for row in shown]) for index, column in enumerate(columns)]
    widths = _fit(columns, natural, minimums, width)
    last = max(widths)
    headers = [
        _fit_cell(columns[index], columns[index].name.upper(), column_width, index == last)
        for index, column_width in widths.items()
    ]
    lines = [styled(_join(headers), dim=True)]
    for row, texts in zip(cells, shown, strict=True):
        parts = []
        for index, column_width in widths.items():
            text = _fit_cell(columns[index], texts[index], column_width, index == last)
            parts.append(styled(text, fg=row[index].colour, bold=row[index].bold or None))
        lines.append(Styled(_join(parts)))
    return lines


def wrap_text(text: str, first: str = "") -> list[str]:
    """Wrap text to the terminal's width, or keep it on one line in a file or pipe. `first` prefixes the first line."""
    shown = visible(text)
    width = screen_width()
    if width is None:
        return [first + shown]
    lines = wrap(shown, width, initial_indent=first, subsequent_indent="  ", break_long_words=False, break_on_hyphens=False)
    return lines or [first]


def ellipsis() -> str:
    """Return the character that marks truncated text."""
    return "…" if (sys.stdout.encoding or "").lower().startswith("utf") else "~"


def screen_width() -> int | None:
    """Return the terminal's width, or `None` if stdout is not a terminal."""
    return shutil.get_terminal_size().columns if sys.stdout and sys.stdout.isatty() else None


def _minimum(column: Column, texts: Sequence[str]) -> int:
    """Return a flexible column's preferred minimum width. `_fit` goes below it only if no other column can shrink."""
    ends = [1 + _width(_last_part(text)) for text in texts if column.cut_middle]
    return max([_MIN_WIDTH, *(min(end, _MAX_END) for end in ends)])


def _last_part(text: str) -> str:
    """Return the function's name in a name such as `shop.tasks.send_receipt`, and nothing for other text."""
    return text.rpartition(".")[2] if "." in text and all(part.isidentifier() for part in text.split(".")) else ""


def _fit(columns: Sequence[Column], natural: Sequence[int], minimums: Sequence[int], available: int | None) -> dict[int, int]:
    """Return the width of each visible column, by index."""
    widths = dict(enumerate(natural))
    if available is None:
        return widths
    droppable = sorted((index for index, column in enumerate(columns) if column.drop), key=lambda index: -columns[index].drop)
    for index in droppable:
        least = [min(width, minimums[each]) if columns[each].flexible else width for each, width in widths.items()]
        if sum(least) + _GAP * (len(least) - 1) <= available:
            break
        del widths[index]
    while sum(widths.values()) + _GAP * (len(widths) - 1) > available:
        flexible = [index for index in widths if columns[index].flexible and widths[index] > _MIN_WIDTH]
        if not flexible:
            break
        flexible = [index for index in flexible if widths[index] > minimums[index]] or flexible
        widths[max(flexible, key=lambda index: widths[index])] -= 1
    return widths


def _fit_cell(column: Column, text: str, width: int, last: bool) -> str:
    """Truncate or pad text to the width. The last column is not padded."""
    if _width(text) > width:
        tail = 0
        if column.cut_middle:
            available = width - 1  # the ellipsis takes one cell
            two_thirds = available * 2 // 3
            function_name_width = min(available, _width(_last_part(text)))
            tail = max(two_thirds, function_name_width)
        text = _cut(text, width, tail)
    fill = " " * (width - _width(text))
    if column.right:
        return fill + text
    return text if last else text + fill


def _cut(text: str, width: int, tail: int) -> str:
    """Truncate text to `width` with an ellipsis, keeping up to `tail` cells of its end."""
    end = len(text)
    while end and _width(text[end - 1 :]) <= tail:
        end -= 1
    while end < len(text) and not _width(text[end]):  # a combining character belongs to the removed text
        end += 1
    head_width = width - 1 - _width(text[end:])
    begin = 0
    while _width(text[: begin + 1]) <= head_width:
        begin += 1
    return text[:begin] + ellipsis() + text[end:]


def _join(parts: Sequence[str]) -> str:
    return (" " * _GAP).join(parts).rstrip()


def _one_line(text: str) -> str:
    return " ".join(visible(text).split())


def _width(text: str) -> int:
    if text.isascii():
        return len(text)
    return sum(map(_character_width, text))


def _character_width(character: str) -> int:
    if unicodedata.category(character) in ("Mn", "Me", "Cf"):  # combining marks and joiners
        return 0
    return 2 if unicodedata.east_asian_width(character) in "WF" else 1
