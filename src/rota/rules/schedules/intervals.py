"""Schedules with a fixed interval, and their run times."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator
from datetime import datetime, timedelta, tzinfo
from itertools import count as count_from
from itertools import islice

from rota._utils.celery_hints import hint_keywords
from rota._utils.clock import LONGEST, SECOND, Micros, to_datetime, to_duration, to_timestamp
from rota._utils.spellings import warn_of_zone
from rota.codec.values import brief
from rota.errors import ConfigError
from rota.rules.options import UNNAMED, check_name
from rota.rules.schedules.bounds import Time, bounds_of, split_bounds
from rota.rules.times import load_zone, timestamp_of, zone_name

_EXPRESSION = re.compile(r"\s*@every\s+(.+?)(?:\s+in\s+(\S+))?\s*", re.IGNORECASE | re.DOTALL)
_UNITS = (("d", 86_400), ("h", 3_600), ("min", 60), ("s", 1))
_WORDS = (("week", 604_800), ("day", 86_400), ("hour", 3_600), ("minute", 60), ("second", 1))
DAY: Micros = 86_400 * SECOND


class Every:
    """A schedule that runs at `start` and at every multiple of an interval after it, for `schedule` and `save_schedule`.

    - `interval`: whole seconds, as a number, a `timedelta` or text such as `"90min"`. Without a `zone`, it is elapsed time.
    - `start`: an aware `datetime`, or text. By default the first run is one interval after the schedule is first stored.
    - `zone`: with a `start` and an interval of whole days, the time zone in which every run has the hour of the first.
    - `until`, `name` and `catch_up`: as for `Cron`.

    >>> from datetime import UTC
    >>> feed = Every("90min", start=datetime(2030, 1, 1, tzinfo=UTC))
    >>> [str(run.time()) for run in feed.upcoming(datetime(2030, 1, 1, 1, tzinfo=UTC), 2)]
    ['01:30:00', '03:00:00']
    """

    zone = "UTC"

    @hint_keywords("schedule")
    def __init__(
        self,
        interval: float | timedelta | str,
        *,
        start: datetime | str | None = None,
        name: str = UNNAMED,
        catch_up: float | timedelta | str = 3600.0,
        until: Time = None,
        zone: str | tzinfo = "UTC",
    ) -> None:
        self.interval = to_duration(interval, "interval")
        if self.interval % SECOND or not 0 < self.interval < LONGEST:
            raise ConfigError(f"interval={brief(interval)}: pass a whole number of seconds, from one second to under a century")
        self._bounds = bounds_of(start, until)
        self.start, self.zone = self._bounds.start, zone_name(zone)
        if self.zone != "UTC" and self.interval % DAY:
            raise ConfigError(
                f"interval={brief(interval)} is elapsed time, so it has no time zone: omit {self.zone}, or use whole days or a "
                "cron expression"
            )
        if self.zone != "UTC" and self.start is None:
            raise ConfigError(f"an interval in {self.zone} needs a start, which gives its local hour: pass the first run")
        warn_of_zone(self.zone)
        self.name = check_name("name", name)
        self.catch_up = to_duration(catch_up, "catch_up")

    @property
    def expression(self) -> str:
        """The form in which it is stored and shown, such as `@every 1h30min`."""
        parts, seconds = [], self.interval // SECOND
        for unit, length in _UNITS:
            number, seconds = divmod(seconds, length)
            parts.append(f"{number}{unit}" if number else "")
        return f"@every {''.join(parts)}" + ("" if self.zone == "UTC" else f" in {self.zone}") + str(self._bounds)

    def upcoming(self, after: datetime | str, count: int = 5) -> list[datetime]:
        """Return the next run times after an aware `datetime`, in its zone. Without a `start`, the schedule starts then."""
        if not isinstance(count, int) or not 0 <= count <= sys.maxsize:
            raise ConfigError(f"count={brief(count)}: pass the number of run times to return")
        since = timestamp_of(after, "after")
        return [self._local(each) for each in islice(self.run_times(since, since), count)]

    def run_times(self, anchor: Micros, after: Micros) -> Iterator[Micros]:
        """Yield the run times after `after`. Without a `start`, they are whole intervals from `anchor`."""
        start = anchor + self.interval if self.start is None else self.start
        passed = (after - start) // self.interval
        if self.zone == "UTC":
            return self._bounds.cut(count_from(start + max(0, passed + 1) * self.interval, self.interval))
        # Adding days to an aware datetime keeps its hour. Offsets differ by up to a day, so the search begins a run earlier.
        first = self._local(start)
        step = timedelta(microseconds=self.interval)
        runs = (
            to_timestamp(first + number * step, "run time") if number else start for number in count_from(max(0, passed - 1))
        )
        return self._bounds.cut(run for run in runs if run > after)

    def _local(self, at: Micros) -> datetime:
        return to_datetime(at) if self.zone == "UTC" else to_datetime(at).astimezone(load_zone(self.zone))

    def __repr__(self) -> str:
        return f"<Every {self.name}: {self.expression}>"


def parse_every(expression: str, *, name: str = UNNAMED, catch_up: float | timedelta | str = 3600.0) -> Every | None:
    """Read `@every 90min`, perhaps followed by `in` and a zone, and by bounds. Return `None` for other expressions."""
    interval, start, until = split_bounds(expression)
    if (found := interval_and_zone(interval)) is None:
        return None
    return Every(found[0], start=start, until=until, zone=found[1], name=name, catch_up=catch_up)


def interval_and_zone(expression: str) -> tuple[str, str] | None:
    """Return the parts of an expression without bounds, or `None` if it does not start with `@every`."""
    found = _EXPRESSION.fullmatch(expression) if isinstance(expression, str) else None
    return None if found is None else (found[1], found[2] or "UTC")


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
