"""Reads a CSV, TSV, JSON Lines or JSON file as the arguments of a task, one call for each row."""

from __future__ import annotations

from collections.abc import Collection
from typing import BinaryIO

from rota.codec import Signature
from rota.errors import ArgumentsError
from rota.files.columns import targets_of
from rota.files.delimited import DelimitedRows
from rota.files.json_lines import TO_LINES, JsonRows
from rota.files.options import ReadOptions
from rota.files.row import Row, Rows
from rota.files.text import TextFile

__all__ = ["ReadOptions", "Row", "Rows", "read_rows"]

_COMMENTS = ("#", "//", "```")


def read_rows(stream: BinaryIO, signature: Signature, options: ReadOptions, given: Collection[str] = ()) -> Rows:
    """Match a file's columns to the parameters. Raises `ArgumentsError` for a fault of the whole file.

    The stream must be seekable, and stays open. Each iteration of the result reads it from the start, in bounded memory.
    An iteration raises `ArgumentsError` at a line that cannot be decoded, so finish one before acting on any row.
    The parameters in `given` need no column, because the caller supplies them.
    """
    targets = targets_of(signature, options, given)
    file = TextFile(stream, options.encoding)
    first = next((line.strip() for line in file.lines() if line.strip()), None)
    if first is None:
        raise ArgumentsError("the file is empty: pass one with a header and rows, or with a JSON object on each line")
    declared_table = options.delimiter or options.header or options.quoting
    if options.input_format in (None, "jsonl") and "".join(first[:100].split())[:2] in ("[", "[{", "[]", "{"):
        if first.startswith("{"):
            raise ArgumentsError(f"the file is one JSON object, not JSON Lines: pass an array of objects, or {TO_LINES}")
        if options.input_format or declared_table:
            raise ArgumentsError(
                "the file starts with a JSON array, not JSON Lines or a table: "
                "for a job for each of its objects, leave out --input-format, --delimiter, --header and --quoting"
            )
        return JsonRows(file, targets, is_array=True)
    if first.startswith(_COMMENTS):  # look past it, so that the error is about this line and not about a missing header
        first = next((line.strip() for line in file.lines() if line.strip() and not line.startswith(_COMMENTS)), first)
    if options.input_format == "jsonl" or (options.input_format is None and first.startswith("{") and not declared_table):
        return JsonRows(file, targets)
    return DelimitedRows(file, targets, options)
