"""Decodes a file into lines."""

from __future__ import annotations

import codecs
import io
from collections.abc import Iterator
from typing import BinaryIO

from rota.errors import ArgumentsError

MAX_LINE = 16_000_000
"""The most characters in a line or a cell. It bounds the memory that a file without line ends, or an open quote, can take."""

_CHUNK = 1 << 16
_BYTE_ORDER_MARKS = (
    (codecs.BOM_UTF8, "utf-8"),
    (codecs.BOM_UTF32_LE, "utf-32-le"),
    (codecs.BOM_UTF32_BE, "utf-32-be"),
    (codecs.BOM_UTF16_LE, "utf-16-le"),
    (codecs.BOM_UTF16_BE, "utf-16-be"),
)
_NOT_TEXT = (
    (b"PK\x03\x04", "a workbook (.xlsx, .ods) or a ZIP archive: save the sheet as CSV UTF-8, or unpack the archive"),
    (b"\xd0\xcf\x11\xe0", "an Excel workbook (.xls): save the sheet as CSV UTF-8"),
    (b"\x1f\x8b", "compressed with gzip: pipe it through gunzip, and pass --from -"),
    (b"PAR1\x15", "a Parquet file: convert it to CSV or JSON Lines"),
)


class TextFile:
    """A seekable stream whose bytes are valid in its encoding. The constructor raises `ArgumentsError` otherwise."""

    def __init__(self, stream: BinaryIO, encoding: str | None) -> None:
        self._stream = stream
        stream.seek(0)
        start = stream.read(8)
        for magic, what in _NOT_TEXT:
            if start.startswith(magic):
                raise ArgumentsError(f"the file is {what}")
        marked = next((name for mark, name in _BYTE_ORDER_MARKS if start.startswith(mark)), None)
        unmarked = {"1010": "utf-16-le", "0101": "utf-16-be"}.get("".join("1" if each else "0" for each in start[:4]))
        self._encoding = marked or encoding or unmarked or "utf-8"
        number = 1
        for chunk in self._chunks():
            if (at := min((at for at in map(chunk.find, "\0\udcff") if at >= 0), default=-1)) >= 0:
                number += chunk.count("\n", 0, at)
                if chunk[at] == "\0":
                    raise ArgumentsError(f"line {number} has a NUL character: remove it, or pass the file's --encoding")
                raise ArgumentsError(
                    f"line {number} is not {self._encoding.upper()} text: save the file as UTF-8, or pass its encoding, "
                    "such as --encoding windows-1252 for Excel in Western Europe and the Americas"
                )
            number += chunk.count("\n")

    def lines(self) -> Iterator[str]:
        """Yield the lines from the start. Each ends in `\\n`, whatever the file has."""
        rest = ""
        for chunk in self._chunks():
            *whole, tail = chunk.split("\n")
            for line in whole:
                yield f"{rest}{line}\n".lstrip("\ufeff")  # joined files have a byte order mark each
                rest = ""
            rest += tail
            if len(rest) > MAX_LINE:
                raise ArgumentsError(f"a line has over {MAX_LINE:,} characters: pass a file with one row on each line")
        if rest := rest.strip("\ufeff\x1a"):  # DOS programs end a file with Ctrl+Z
            yield f"{rest}\n"

    def differs_as_utf8(self) -> bool:
        """Return whether the file is also valid without its declared encoding, and then has other text."""
        try:
            return any(own != other for own, other in zip(self.lines(), TextFile(self._stream, None).lines(), strict=False))
        except ArgumentsError:
            return False

    def _chunks(self) -> Iterator[str]:
        decoder = io.IncrementalNewlineDecoder(codecs.getincrementaldecoder(self._encoding)("rota.mark"), translate=True)
        position = 0
        while True:
            self._stream.seek(position)  # another iteration may have moved it
            data = self._stream.read(_CHUNK)
            position += len(data)
            try:
                yield decoder.decode(data, final=not data)
            except UnicodeError:  # UTF-16 without a byte order mark or a declared order
                yield "\udcff"
            if not data:
                return


def _mark_invalid(error: UnicodeError) -> tuple[str, int]:
    """Decode invalid bytes as a lone surrogate, which no valid text has, so that their line can be named."""
    return "\udcff", getattr(error, "end", 0)


codecs.register_error("rota.mark", _mark_invalid)
