"""Recognizes the CSV that `rota send --wait` and `rota jobs --csv` write, so that it is read exactly or refused."""

from __future__ import annotations

from collections.abc import Collection, Container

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
