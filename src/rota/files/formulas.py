"""Writes CSV cells so that a spreadsheet runs none as a formula, and reads them back."""

from __future__ import annotations

import json
import re

_FORMULA = re.compile(r"'*(?:[\t\r]|\s*[=+\-@])")
"""With apostrophes too, so that `uncell` can tell the one that `cell` adds."""
_NEGATIVE_NUMBER = re.compile(r"-[0-9]+([.,][0-9]+)*([eE][+-]?[0-9]+)?")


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
