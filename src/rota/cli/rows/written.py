"""Recognizes the CSV that `rota send --wait` and `rota jobs --csv` write, so that it is read exactly or refused."""

from __future__ import annotations

from collections.abc import Collection, Container

from rota.errors import ArgumentsError
from rota.tasks.redaction import REDACTED, TOO_DEEP, Redactor

OUTCOME = ("status", "result", "error", "job_id")
"""The columns that `--wait` adds."""
READ_WITH = "read_with"
"""A further one, if it is needed: the options that gave the row's cells their meaning, or `INEXACT`."""
INEXACT = "inexact"

_PREFIX = "rota_"
_LISTING = {"id", "task", "queue", "status", "max_attempts", "args", "kwargs"}


def added_name(name: str, taken: Container[str]) -> str:
    """Return the name under which to add a column."""
    while name in taken:
        name = _PREFIX + name
    return name


def added_columns(columns: Collection[str]) -> dict[str, str]:
    """Return the header's name for each column that `--wait` has added, or nothing if it has not written this file."""
    found = {}
    for column in sorted(columns, key=len):
        name = column
        while name.startswith(_PREFIX):
            name = name.removeprefix(_PREFIX)
        if name in (*OUTCOME, READ_WITH):
            found[name] = column
    return found if found.keys() >= set(OUTCOME) else {}


def is_listing(columns: Collection[str]) -> bool:
    """Return whether this is the header of `rota jobs --csv`."""
    return _LISTING.issubset(columns)


def check_not_redacted(column: str, cell: object, *, is_ours: bool = False) -> None:
    """Raise `ArgumentsError` for a placeholder. In another program's file, only a secret's column can have one."""
    if not isinstance(cell, str) or "[" not in cell:
        return
    is_nested = is_ours and any(f'"{mark}"' in cell for mark in (REDACTED, TOO_DEEP))
    if is_nested or (cell == REDACTED and (is_ours or Redactor().is_secret(column))):
        raise ArgumentsError("the value was redacted: restore it, or run the stored job again with rota jobs retry")
