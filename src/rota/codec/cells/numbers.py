"""Reads numbers as people and spreadsheets write them. Errors are `ValueError`s that continue a sentence about the value."""

from __future__ import annotations

import math
import re
from decimal import Decimal

_SPACES = " \u00a0\u202f\u2009'\u2019"
_PLAIN = re.compile(r"-?[0-9]+(?:\.(?:[0-9]{1,2}|[0-9]{4,}))?").fullmatch
_EITHER = re.compile(r"[+-]?[1-9][0-9]{0,2}[.,][0-9]{3}").fullmatch
_WITH_MARK = {
    mark: re.compile(
        rf"(?a)([+-]?)(\d*|[1-9]\d{{0,2}}(?P<group>[{other}{_SPACES}])\d{{3}}(?:(?P=group)\d{{3}})*"
        rf"|[1-9]\d?(?:[{indian}]\d\d)+[{indian}]\d{{3}})(?:[{mark}](\d*))?([eE][+-]?\d{{1,3}})?"
    ).fullmatch
    for mark, other, indian in ((".", ",", ","), (",", ".", " "))
}
_DECLARE = "pass --decimal-mark point or --decimal-mark comma"
_ROUNDED = "is in scientific notation, in which spreadsheets drop digits: format the column as text, and export it again"


def decimal_marks(text: str) -> tuple[str, ...]:
    """Return the decimal marks with which this is a number, or nothing if the mark makes no difference."""
    if "." not in text and "," not in text:
        return ()
    text = text.replace("\u2212", "-")
    return tuple(mark for mark, match in _WITH_MARK.items() if (found := match(text)) and (found[2] or found[4]))


class Numbers:
    """Reads the numbers of one file.

    `mark` is the declared decimal mark. With `point_by_default`, as in a comma-separated file, `1.234` is a fraction, unless
    another number in the file has a decimal comma: then whichever of the two comes later is refused.
    """

    def __init__(self, mark: str | None, point_by_default: bool = False) -> None:
        self._mark = mark
        self._point_by_default = point_by_default
        self._assumed: str | None = None
        self._with_comma: str | None = None

    def integer(self, text: str) -> int:
        if text.isascii() and text.isdigit() and len(text) < 100:
            return int(text)
        plain = self._plain(text, whole=True)
        if "e" in plain:
            raise ValueError(_ROUNDED)
        whole, _, fraction = plain.partition(".")
        if fraction.strip("0"):
            raise ValueError("is not a whole number: correct it, or annotate the parameter with float or Decimal")
        return int(whole)

    def decimal(self, text: str) -> Decimal:
        plain = self._plain(text)
        value = Decimal(plain)
        if "e" in plain and int(value.as_tuple().exponent) > 0:
            raise ValueError(_ROUNDED)
        return value

    def real(self, text: str) -> float:
        value = float(self._plain(text))
        if math.isinf(value):
            raise ValueError("is too large for a float: correct it")
        return value

    def _plain(self, text: str, whole: bool = False) -> str:
        """Return the number in Python's notation."""
        if self._mark != "," and _PLAIN(text):
            return text
        text = text.replace("\u2212", "-")
        if self._mark is None and _EITHER(text):
            if whole or "," in text or not self._point_by_default or self._with_comma:
                raise ValueError(f"is ambiguous, because {text[-4]!r} may mark decimals or thousands: {_DECLARE}")
            self._assumed = text
            return text
        for mark in self._mark or ".,":
            found = _WITH_MARK[mark](text)
            if found and (found[2] or found[4]):
                if self._mark is None and mark == ",":
                    if self._assumed:
                        raise ValueError(f"has decimal commas, which makes the earlier {self._assumed!r} ambiguous: {_DECLARE}")
                    self._with_comma = text
                digits = re.sub(r"\D", "", found[2]) or "0"
                return f"{found[1]}{digits}{'.' if found[4] else ''}{found[4] or ''}{(found[5] or '').lower()}"
        if self._mark and any(match(text) for match in _WITH_MARK.values()):
            raise ValueError(f"is not a number with the decimal mark {self._mark!r}: correct it, or change --decimal-mark")
        raise ValueError("is not a number: write digits without a unit, a currency or a percent sign, such as -1234")
