"""Printing rows to stdout: as CSV that a spreadsheet can open safely, or as JSON Lines."""

from __future__ import annotations

import csv
import io
import json
import sys
from collections.abc import Iterable, Mapping
from typing import Any

import click

from rota.codec.text import json_visible, visible
from rota.files.formulas import cell


def write_csv(rows: Iterable[Iterable[object]]) -> None:
    """Print rows in UTF-8. Control characters are escaped only on a terminal, so that a file keeps the data."""
    text = io.StringIO()
    csv.writer(text).writerows(map(cell, row) for row in rows)
    on_terminal = sys.stdout is not None and sys.stdout.isatty()
    _write(visible(text.getvalue().replace("\r\n", "\n")) if on_terminal else text.getvalue())


def write_json_lines(records: Iterable[Mapping[str, Any]]) -> None:
    _write("".join(json_visible(json.dumps(each, ensure_ascii=False, default=str)) + "\n" for each in records))


def _write(text: str) -> None:
    # `call_command` may capture stdout in a StringIO.
    click.echo(text.encode(errors="backslashreplace") if hasattr(sys.stdout, "buffer") else text, nl=False, color=True)
