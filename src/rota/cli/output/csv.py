"""Printing rows to stdout: as CSV that a spreadsheet can open safely, or as JSON Lines."""

from __future__ import annotations

import csv
import io
import json
import re
import sys
from collections.abc import Iterable, Mapping
from typing import Any

import click

from rota.codec.text import json_visible, visible

_FORMULA = re.compile(r"'*(?:[\t\r]|\s*[=+\-@])")
"""With apostrophes too, so that `uncell` can tell the one that `cell` adds."""
_NEGATIVE_NUMBER = re.compile(r"-[0-9]+([.,][0-9]+)*([eE][+-]?[0-9]+)?")


def write_csv(rows: Iterable[Iterable[object]]) -> None:
    """Print rows in UTF-8. Control characters are escaped only on a terminal, so that a file keeps the data."""
    text = io.StringIO()
    csv.writer(text).writerows(map(cell, row) for row in rows)
    on_terminal = sys.stdout is not None and sys.stdout.isatty()
    _write(visible(text.getvalue().replace("\r\n", "\n")) if on_terminal else text.getvalue())


def write_json_lines(records: Iterable[Mapping[str, Any]]) -> None:
    _write("".join(json_visible(json.dumps(each, ensure_ascii=False, default=str)) + "\n" for each in records))


def cell(value: object) -> str:
    """Format a value, with an apostrophe before text that a spreadsheet would run as a formula.

    >>> cell("=1+1"), cell("-1+1"), cell("-1.5"), cell(-2), cell(None), cell([True])
    ("'=1+1", "'-1+1", '-1.5', '-2', '', '[true]')
    """
    text = as_text(value)
    return f"'{text}" if _needs_apostrophe(text) else text


def uncell(text: str) -> str:
    """Return a cell without the apostrophe that `cell` has added.

    >>> uncell("'+49"), uncell(cell("'+49")), uncell("'tis")
    ('+49', "'+49", "'tis")
    """
    return text[1:] if text.startswith("'") and _needs_apostrophe(text[1:]) else text


def as_text(value: object) -> str:
    return "" if value is None else value if isinstance(value, str) else json.dumps(value, ensure_ascii=False, default=str)


def _needs_apostrophe(text: str) -> bool:
    return bool(_FORMULA.match(text)) and not _NEGATIVE_NUMBER.fullmatch(text)


def _write(text: str) -> None:
    # `call_command` may capture stdout in a StringIO.
    click.echo(text.encode(errors="backslashreplace") if hasattr(sys.stdout, "buffer") else text, nl=False, color=True)
