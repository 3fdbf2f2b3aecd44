"""Recognizes the CSV that `rota send --wait` and `rota jobs --csv` write, so that it is read exactly or refused."""

from __future__ import annotations

import json
import shlex
from collections.abc import Collection, Container, Sequence
from functools import lru_cache

from rota.codec import Signature
from rota.codec.cells.row_fields import fold
from rota.errors import ArgumentsError
from rota.files.columns import targets_of
from rota.files.options import ReadOptions
from rota.tasks.job_record import decode_payload
from rota.tasks.redaction.placeholders import check_value
from rota.tasks.redaction.values import REDACTED, TOO_DEEP, Redactor

OUTCOME = ("status", "result", "error", "job_id")
"""The columns that `--wait` adds."""
READ_WITH = "read_with"
"""A further one, if it is needed: the options that the row needs to give the same arguments, or `INEXACT`."""
INEXACT = "inexact"

_PREFIX = "rota_"
_LISTING = {"id", "task", "queue", "status", "max_attempts", "args", "kwargs"}
_redactor = Redactor()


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


def needed_options(signature: Signature, options: ReadOptions, columns: Sequence[str]) -> str:
    """Return the text of `READ_WITH`. It leaves out the options without which the file would be refused anyway.

    Of `--kwargs` it has only the names, because the values may be secrets.
    """
    targets = targets_of(signature, ReadOptions(), options.constants)
    required = targets_of(signature, ReadOptions(), ())[0].missing(())
    usable = {fold(column) for column in columns if any(target.name_for(column) or target.others for target in targets)}
    needed = ReadOptions(
        rename_column=tuple(each for each in options.rename_column if fold(each[0]) in usable or each[1] not in required),
        ignore_column=tuple(column for column in options.ignore_column if fold(column) in usable),
        constants=options.constants.difference(required),
    )
    return " ".join(filter(None, [options.for_values, *map(shlex.join, needed.for_parameters)]))


@lru_cache(64)
def has_options(options: ReadOptions, needed: str) -> bool:
    """Return whether these options are the ones that `needed_options` has recorded."""
    try:
        words = shlex.split(needed)
    except ValueError:
        return False
    pairs = (tuple(words[at : at + 2]) for at in range(0, len(words), 2))
    return " ".join(shlex.join(pair) for pair in pairs if pair not in options.for_parameters) in ("", options.for_values)


def is_listing(columns: Collection[str]) -> bool:
    """Return whether this is the header of `rota jobs --csv`."""
    return _LISTING.issubset(columns)


def check_not_redacted(column: str, cell: object, *, is_ours: bool = False) -> None:
    """Raise `ArgumentsError` if a cell has a placeholder where `--wait` writes one.

    The row's arguments are checked later, but they may have other names than the columns, or take a cell's JSON as text.
    """
    if not isinstance(cell, str) or "[" not in cell:
        return
    if cell == REDACTED:
        check_value(_redactor, column, json.dumps(cell))
    elif is_ours and isinstance(decode_payload(cell), dict | list):
        check_value(_redactor, column, cell)
        if f'"{TOO_DEEP}"' in cell:
            raise ArgumentsError("the value was redacted: restore it, or run the stored job again with rota jobs retry")
