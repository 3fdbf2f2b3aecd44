"""Reads dates and times as people write them. Errors are `ValueError`s that continue a sentence about the value."""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import date, datetime, time, tzinfo

DATE_ORDERS = ("dmy", "mdy")

_NAMES = "january february march april may june july august september october november december"
_MONTHS = {form: number for number, name in enumerate(_NAMES.split(), 1) for form in (name, name[:3])} | {"sept": 9}
_ISO = re.compile(r"(?a)\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d)?)?|\d{8}(?:T\d{6}Z?)?").fullmatch
_DATE = re.compile(
    r"(?ai)(?:(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*,? +)?"
    r"(\d{1,4}|[a-z]+)(?:st|nd|rd|th)?[-/., ]+(\d\d?|[a-z]+)(?:st|nd|rd|th)?[-/., ]+(\d{1,4})(?:(?:T|,? +)(.+))?"
).fullmatch
_SERIAL = re.compile(r"(?a)\d{5}(?:[.,]\d+)?").fullmatch
"""A date from 1927 to 2173 as a spreadsheet stores it. The fraction is the time of day."""
_TIME = re.compile(
    r"(?ai)(\d\d?)(:\d\d(?::\d\d(?:[.,]\d+)?)?)? *(?:([ap])\.?m\.?)? *(?:(z|utc|gmt)|(?:utc|gmt)?([+-]\d\d(?::?\d\d)?))?"
).fullmatch


class Times:
    """Reads the dates and times of one column.

    `form` is one of `DATE_ORDERS` or a `strptime` format. `aware` is whether the annotation requires or forbids a time zone.
    """

    def __init__(self, form: str | None, zone: tzinfo | None, aware: bool | None = None) -> None:
        self._form = form
        self._pattern = form if form and "%" in form else None
        self._zone = None if aware is False else zone
        self._aware = aware
        self._naive: bool | None = None

    def day(self, text: str) -> date:
        if self._pattern is None and len(text) == 10 and text[4] == text[7] == "-":
            try:
                return date.fromisoformat(text)
            except ValueError:
                pass  # `_parse` names the cause
        moment = self._parse(text)
        if moment.time() != time.min:
            raise ValueError("has a time of day, which a date would lose: remove it, or annotate the parameter with datetime")
        return moment.date()

    def moment(self, text: str) -> datetime:
        moment = self._parse(text)
        if moment.tzinfo is None and self._zone is not None:
            moment = moment.replace(tzinfo=self._zone)
            if moment.utcoffset() != moment.replace(fold=1).utcoffset():
                raise ValueError("is skipped or repeated when the clocks change: end it with an offset such as +01:00")
        naive = moment.tzinfo is None
        if naive and self._aware:
            raise ValueError("has no time zone: pass one, such as --zone Europe/Berlin")
        if self._naive is None:
            self._naive = naive
        elif naive != self._naive:
            raise ValueError("is in a column of times with and without a time zone: pass one, such as --zone Europe/Berlin")
        return moment

    def _parse(self, text: str) -> datetime:
        if self._pattern:
            with suppress(ValueError):
                return datetime.strptime(text, self._pattern)  # noqa: DTZ007
        if _ISO(text) and not (text.isdigit() and (self._form or text[:2] not in ("19", "20") or text[4:6] > "12")):
            with suppress(ValueError):
                return datetime.fromisoformat(text)
        if _SERIAL(text):
            raise ValueError(
                "is not a date, but looks like a spreadsheet's date serial: format the column as dates and export it again, "
                "or pass the --date-format that it has"
            )
        if self._pattern:
            raise ValueError(f"is not a date in the format {self._pattern!r}: correct it, or change --date-format")
        found = _DATE(" ".join(text.split()))
        if found is None and re.fullmatch(r"-?\d{9,}", text):
            raise ValueError(
                "is not a date: if it counts from 1970, write it like 2030-01-31, as pandas' to_json does with "
                'date_format="iso"; otherwise pass its --date-format'
            )
        if found is None:
            raise ValueError("is not a date: write 2030-01-31, or pass its format, such as --date-format %d%m%Y")
        year, month, day = self._ordered(found[1].lower(), found[2].lower(), found[3])
        clock = read_time(found[4]) if found[4] else time.min
        try:
            return datetime.combine(date(int(year), _MONTHS.get(month) or int(month), int(day)), clock)
        except ValueError:
            order = f" in the order {self._form}" if self._form else ""
            raise ValueError(f"is not a date{order}: correct it, or pass another --date-format") from None

    def _ordered(self, first: str, second: str, third: str) -> tuple[str, str, str]:
        if len(first) == 4 and first.isdigit():
            return first, second, third
        if len(third) != 4:
            raise ValueError("has no year of four digits: pass its format, such as --date-format %d/%m/%y")
        if not (first.isdigit() and second.isdigit()):
            day_first = first.isdigit()
        elif self._form:
            day_first = self._form == "dmy"
        elif int(first) != int(second) and max(int(first), int(second)) <= 12:
            raise ValueError("is ambiguous, because the day or the month may be first: pass --date-format dmy or mdy")
        else:
            day_first = int(first) > 12
        return (third, second, first) if day_first else (third, first, second)


def date_orders(text: str) -> tuple[tuple[str, ...], str]:
    """Return the `DATE_ORDERS` that fit a date, and the character after its first number.

    No order is returned if it makes no difference, as with the year first or the name of a month.
    """
    found = _DATE(" ".join(text.split()))
    if found is None or len(found[1]) > 2 or len(found[3]) != 4 or not (found[1] + found[2]).isdigit():
        return (), ""
    months = {"dmy": int(found[2]), "mdy": int(found[1])}
    if months["dmy"] == months["mdy"]:
        return (), ""
    return tuple(order for order, month in months.items() if month <= 12), found.string[found.end(1)]


def read_time(text: str) -> time:
    found = _TIME(" ".join(text.split()))
    if found and (found[2] or found[3]) and (not found[3] or 1 <= int(found[1]) <= 12):
        hour = int(found[1]) % 12 + 12 * (found[3] in "pP") if found[3] else int(found[1])
        with suppress(ValueError):
            return time.fromisoformat(f"{hour:02}{found[2] or ':00'}{'Z' if found[4] else found[5] or ''}")
    raise ValueError("has no valid time of day: write 14:30, 2:30 PM or 14:30:00+01:00")
