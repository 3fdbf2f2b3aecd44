"""Schedules with a fixed interval, and their run times."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator
from datetime import datetime, timedelta
from itertools import count as count_from
from itertools import islice

from rota._utils.clock import LONGEST, SECOND, Micros, to_datetime, to_duration
from rota.codec.values import brief
from rota.errors import ConfigError
from rota.rules.options import check_name
from rota.rules.times import parse_time, timestamp_of

_EXPRESSION = re.compile(r"\s*@every\s+(.+?)(?:\s+from\s+(.+?))?\s*", re.IGNORECASE | re.DOTALL)
_UNITS = (("d", 86_400), ("h", 3_600), ("min", 60), ("s", 1))
_WORDS = (("week", 604_800), ("day", 86_400), ("hour", 3_600), ("minute", 60), ("second", 1))
_LATEST_START = 2**53 - LONGEST
"""Every store holds the runs of a century after this time exactly."""


class Every:
    """A schedule that runs at `start` and at every multiple of an interval after it, for `schedule` and `save_schedule`.

    - `interval`: whole seconds, as a number, a `timedelta` or text such as `"90min"`. It is elapsed time, in no time zone.
    - `start`: an aware `datetime`, or text. By default the first run is one interval after the schedule is first stored.
    - `name` and `catch_up`: as for `Cron`.

    >>> from datetime import UTC
    >>> feed = Every("90min", start=datetime(2030, 1, 1, tzinfo=UTC))
    >>> [str(run.time()) for run in feed.upcoming(datetime(2030, 1, 1, 1, tzinfo=UTC), 2)]
    ['01:30:00', '03:00:00']
    """

    zone = "UTC"

    def __init__(
        self,
        interval: float | timedelta | str,
        *,
        start: datetime | str | None = None,
        name: str = "default",
        catch_up: float | timedelta | str = 3600.0,
    ) -> None:
        self.interval = to_duration(interval, "interval")
        if self.interval % SECOND or not 0 < self.interval < LONGEST:
            raise ConfigError(f"interval={brief(interval)}: pass a whole number of seconds, from one second to under a century")
        self.start = None if start is None else timestamp_of(start, "start")
        if self.start is not None and self.start > _LATEST_START:
            raise ConfigError(f"start={brief(start)}: pass a time before the year {to_datetime(_LATEST_START).year}")
        self.name = check_name("name", name)
        self.catch_up = to_duration(catch_up, "catch_up")

    @property
    def expression(self) -> str:
        """The form in which it is stored and shown, such as `@every 1h30min`."""
        parts, seconds = [], self.interval // SECOND
        for unit, length in _UNITS:
            number, seconds = divmod(seconds, length)
            parts.append(f"{number}{unit}" if number else "")
        return f"@every {''.join(parts)}" + ("" if self.start is None else f" from {to_datetime(self.start).isoformat()}")

    def upcoming(self, after: datetime | str, count: int = 5) -> list[datetime]:
        """Return the next run times after an aware `datetime`, in UTC. Without a `start`, the schedule starts then."""
        if not isinstance(count, int) or not 0 <= count <= sys.maxsize:
            raise ConfigError(f"count={brief(count)}: pass the number of run times to return")
        since = timestamp_of(after, "after")
        return [to_datetime(each) for each in islice(self.run_times(since, since), count)]

    def run_times(self, anchor: Micros, after: Micros) -> Iterator[Micros]:
        """Yield the run times after `after`. Without a `start`, they are whole intervals from `anchor`."""
        start = anchor + self.interval if self.start is None else self.start
        return count_from(start + max(0, (after - start) // self.interval + 1) * self.interval, self.interval)

    def __repr__(self) -> str:
        return f"<Every {self.name}: {self.expression}>"


def parse_every(expression: str, *, name: str = "default", catch_up: float | timedelta | str = 3600.0) -> Every | None:
    """Read `@every 90min`, perhaps followed by `from` and a time. Return `None` for any other kind of expression."""
    if not isinstance(expression, str) or (found := _EXPRESSION.fullmatch(expression)) is None:
        return None
    start = None if found[2] is None else parse_time(found[2])
    return Every(found[1], start=start, name=name, catch_up=catch_up)


def interval_in_words(interval: Micros) -> str:
    """Describe an interval in English.

    >>> interval_in_words(3_600 * SECOND), interval_in_words(5_400 * SECOND)
    ('Every hour', 'Every 1 hour and 30 minutes')
    """
    parts, seconds = [], interval // SECOND
    for unit, length in _WORDS:
        number, seconds = divmod(seconds, length)
        parts += [f"{number} {unit}{'' if number == 1 else 's'}"] if number else []
    return "Every " + (parts[0].removeprefix("1 ") if len(parts) == 1 else f"{', '.join(parts[:-1])} and {parts[-1]}")
