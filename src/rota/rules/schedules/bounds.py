"""The first and last time of a schedule, which end its stored expression: `0 9 * * * from TIME until TIME`.

A release that does not know a part of an expression cannot parse it, and leaves the schedule to other workers.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import datetime, tzinfo
from itertools import takewhile

from msgspec import Struct

from rota._utils.clock import LONGEST, Micros, to_datetime
from rota._utils.text import trim
from rota.codec.values import brief
from rota.errors import ConfigError
from rota.rules.times import time_of, timestamp_of

Time = datetime | str | None

_BOUNDED = re.compile(r"(.*?)(?:\sfrom\s(.+?))?(?:\suntil\s(.+?))?", re.IGNORECASE | re.DOTALL)
_DATE = re.compile(r"(\d{4}-?\d\d-?\d\d)(?!T\d)\s*(\[?[a-z]\S*)?", re.IGNORECASE)
"""A date without a time of day, and perhaps a zone."""
_LATEST_START = 2**53 - LONGEST
"""Every store holds the runs of a century after this time exactly."""


class Bounds(Struct, frozen=True):
    """No run is before `start` or after `until`. `str()` gives the end of an expression."""

    start: Micros | None = None
    until: Micros | None = None

    def __str__(self) -> str:
        named = (("from", self.start), ("until", self.until))
        return "".join(f" {word} {to_datetime(at).isoformat()}" for word, at in named if at is not None)

    def cut(self, runs: Iterator[Micros]) -> Iterator[Micros]:
        """Yield the runs up to `until`."""
        until = self.until
        return runs if until is None else takewhile(lambda run: run <= until, runs)


def bounds_of(start: Time, until: Time) -> Bounds:
    """Validate the options `start` and `until`. Raises `ConfigError`."""
    first, last = (None if at is None else timestamp_of(at, name) for name, at in (("start", start), ("until", until)))
    if first is not None and first > _LATEST_START:
        raise ConfigError(f"start={brief(start)}: pass a time before the year {to_datetime(_LATEST_START).year}")
    if first is not None and last is not None and last < first:
        raise ConfigError(f"until={brief(until)} is before start={brief(start)}, so the schedule would never run")
    return Bounds(first, last)


def end_of(text: str, default_zone: tzinfo | None) -> datetime:
    """Read an `until` that an operator entered. A date includes that day. Raises `ConfigError`.

    >>> print(end_of("2030-01-31 Asia/Tokyo", None))
    2030-01-31 23:59:59+09:00
    """
    if (found := _DATE.fullmatch(trim(text))) is None:
        return time_of(text, "until", default_zone)
    try:  # some zones skip or repeat the hour around midnight, but none does that at noon
        noon = time_of(f"{found[1]} 12:00 {found[2] or ''}".rstrip(), "until", default_zone)
    except ConfigError:
        time_of(text, "until", default_zone)  # the same error, about the text that was entered
        raise
    return noon.replace(hour=23, minute=59, second=59, fold=1)


def split_bounds(expression: str) -> tuple[str, str | None, str | None]:
    """Return an expression without its bounds, and the texts of its start and its end.

    >>> split_bounds("@daily until 2030-01-01T00:00Z")
    ('@daily', None, '2030-01-01T00:00Z')
    """
    found = _BOUNDED.fullmatch(expression) if isinstance(expression, str) else None
    return (expression, None, None) if found is None else (found[1], found[2], found[3])


def start_of(expression: str) -> Micros | None:
    """Return the start of a stored expression, if it has one."""
    return bounds_of(split_bounds(expression)[1], None).start
