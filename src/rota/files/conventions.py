"""Finds the order of day and month, and the decimal mark, that a column's own rows prove."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field

from msgspec.structs import replace

from rota.codec.cells.numbers import decimal_marks
from rota.codec.cells.times import date_orders
from rota.codec.values import brief
from rota.files.options import MEANINGS, Convention, ReadOptions
from rota.files.row import Rows


@dataclass
class _Evidence:
    """What the cells of one column show about one option."""

    proofs: dict[str, str] = field(default_factory=dict)
    """For each value of the option, the first cell that fits no other."""
    first: dict[str, str] = field(default_factory=dict)
    """The first such cell by a date's separator: `15.01.2030` is no evidence for `03/02/2030`, which another hand wrote."""
    proven: set[str] = field(default_factory=set)
    """The separators that have two different such cells. A single value may be a typing error."""
    ambiguous: set[str] = field(default_factory=set)
    """The separators of the cells that fit several values of the option."""

    def add(self, readings: tuple[str, ...], text: str, place: str, separator: str = "") -> None:
        if len(readings) > 1:
            self.ambiguous.add(separator)
        elif readings:
            if self.first.setdefault(separator, text) != text:
                self.proven.add(separator)
            if readings[0] not in self.proofs:
                self.proofs[readings[0]] = f"{brief(text)} in {place}"


def find_conventions(rows: Rows, options: ReadOptions) -> tuple[tuple[Convention, ...], list[str]]:
    """Return the convention of each column that has an ambiguous value, and whose other rows all agree.

    Also returns a message for each such column whose rows disagree, or that only one value would settle.

    It reads every row, bad ones too, so the result holds only for a file that then has no bad row.
    """
    types = rows.cell_types()
    dates = [column for column, kind in types.items() if kind.takes_dates and not options.date_format]
    numbers = [column for column, kind in types.items() if kind.takes_numbers and not options.decimal_mark]
    found: defaultdict[tuple[str, str], _Evidence] = defaultdict(_Evidence)
    for row in rows:
        place = f"{rows.unit} {row.line}"
        # A JSON number has a point in any locale, so only strings are evidence.
        texts = {column: cell.strip() for column, cell in row.cells.items() if isinstance(cell, str)}
        for column in filter(texts.__contains__, dates):
            orders, separator = date_orders(texts[column])
            found[column, "date_format"].add(orders, texts[column], place, separator)
        for column in filter(texts.__contains__, numbers):
            found[column, "decimal_mark"].add(decimal_marks(texts[column]), texts[column], place)
    conventions, doubts = [], []
    for (column, option), evidence in found.items():
        if not evidence.ambiguous:
            continue
        if len(evidence.proofs) > 1:
            both = ", but ".join(
                f"{proof} suggests a column with {MEANINGS[value]}" for value, proof in evidence.proofs.items()
            )
            doubts.append(f"the rows of column {brief(column)} disagree: {both}")
        elif evidence.ambiguous <= evidence.proven:
            conventions.append(Convention(column, option, *evidence.proofs.popitem()))
        elif evidence.ambiguous <= evidence.first.keys():
            value, proof = evidence.proofs.popitem()
            declaration = replace(ReadOptions(), **{option: value}).for_values
            doubts.append(
                f"in column {brief(column)}, {proof} suggests a column with {MEANINGS[value]}, but one value does not settle "
                f"that: if the whole file is written that way, pass {declaration}"
            )
    return tuple(conventions), doubts
