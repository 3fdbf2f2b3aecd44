"""Cron expressions with time zones, and their run times."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import suppress
from datetime import datetime, timedelta, tzinfo
from functools import lru_cache
from itertools import islice, takewhile
from typing import TYPE_CHECKING

from rota._utils.celery_hints import hint_keywords
from rota._utils.clock import SECOND, Micros, to_datetime, to_duration, to_timestamp
from rota._utils.lazy_modules import LazyModule
from rota._utils.spellings import warn_of_zone
from rota.codec.values import brief
from rota.errors import ConfigError
from rota.rules.options import UNNAMED, check_name
from rota.rules.schedules.bounds import Bounds, Time, bounds_of, split_bounds
from rota.rules.schedules.cron_syntax import SYNTAX_HINT, standard_form
from rota.rules.times import load_zone, timestamp_of, zone_name

if TYPE_CHECKING:
    import cronsim
else:
    cronsim = LazyModule("cronsim")

_MINUTE: Micros = 60 * SECOND


class Cron:
    """The schedule of a periodic job, for `task.schedule`.

    - `expression`: five cron fields, six with seconds first, or an alias such as `@daily`.
    - `zone`: the time zone of the expression, such as `"Europe/Berlin"`, or a `ZoneInfo`.
    - `start`, `until`: the earliest and the latest time of a run, each an aware `datetime` or text.
    - `name`: distinguishes the schedules of one task.
    - `catch_up`: after downtime, how late the latest scheduled run may still be enqueued (seconds or `timedelta`).

    Raises `ConfigError` if the expression is invalid or never matches, or if the time zone is unknown.

    >>> from datetime import UTC
    >>> nightly = Cron("30 2 * * *", zone="Europe/Berlin")
    >>> for run in nightly.upcoming(datetime(2030, 3, 30, tzinfo=UTC), 3):
    ...     print(run)
    2030-03-30 02:30:00+01:00
    2030-03-31 03:00:00+02:00
    2030-04-01 02:30:00+02:00
    """

    @hint_keywords("schedule")
    def __init__(
        self,
        expression: str,
        *,
        zone: str | tzinfo = "UTC",
        name: str = UNNAMED,
        catch_up: float | timedelta | str = 3600.0,
        start: Time = None,
        until: Time = None,
    ) -> None:
        fields, written_start, written_until = split_bounds(expression)
        self.expression = _normalize(fields) + str(bounds_of(start or written_start, until or written_until))
        """The form in which it is stored and shown. It ends with `from` and `until` if the schedule has these times."""
        self.zone = zone_name(zone)
        warn_of_zone(self.zone)
        self.name = check_name("name", name)
        self.catch_up = to_duration(catch_up, "catch_up")

    def upcoming(self, after: datetime | str, count: int = 5) -> list[datetime]:
        """Return the next run times after an aware `datetime`, in the schedule's time zone."""
        if not isinstance(count, int) or not 0 <= count <= sys.maxsize:
            raise ConfigError(f"count={brief(count)}: pass the number of run times to return")
        times = run_times(self.expression, self.zone, timestamp_of(after, "after"))
        return [to_datetime(each).astimezone(load_zone(self.zone)) for each in islice(times, count)]

    def __repr__(self) -> str:
        return f"<Cron {self.name}: {self.expression} in {self.zone}>"


def run_times(expression: str, zone: str, after: Micros) -> Iterator[Micros]:
    """Yield the run times after `after`, in strictly increasing order.

    Raises `ConfigError` if the expression is invalid or the time zone is unknown.
    """
    fields, bounds = _parsed(expression)
    return bounds.cut(_matches(fields, zone, after if bounds.start is None else max(after, bounds.start - 1)))


@lru_cache(256)
def _parsed(expression: str) -> tuple[str, Bounds]:
    fields, start, until = split_bounds(expression)
    return fields, bounds_of(start, until)


def _matches(expression: str, zone: str, after: Micros) -> Iterator[Micros]:
    first, *rest = expression.split() or [""]
    if len(rest) != 5 or rest[0].startswith("*") or rest[1].startswith("*"):
        return _library_matches(expression, zone, after)
    # When the clocks change, cronsim runs a fixed time of day exactly once only if the expression has five fields.
    minutes = _library_matches(" ".join(rest), zone, after - _MINUTE)
    seconds = _seconds(first)
    return (minute + second for minute in minutes for second in seconds if minute + second > after)


@lru_cache(256)
def _seconds(field: str) -> tuple[Micros, ...]:
    """Return the times within a minute that the field of seconds matches."""
    return tuple(takewhile(lambda at: at < _MINUTE, _library_matches(f"{field} * * * * *", "UTC", -SECOND)))


def _library_matches(expression: str, zone: str, after: Micros) -> Iterator[Micros]:
    start = to_datetime(after).astimezone(load_zone(zone))
    try:
        times = cronsim.CronSim(expression, start)
    except (cronsim.CronSimError, ValueError) as error:
        raise ConfigError(f"{brief(expression)} is not a valid cron expression ({str(error).lower()}): {SYNTAX_HINT}") from None
    with suppress(OverflowError):  # the year 9999 has ended
        for local in times:
            # Started in the second pass of a repeated hour, cronsim yields a time in the first pass.
            if (run_at := to_timestamp(local, "run time")) > after:
                yield (after := run_at)


def in_words(expression: str) -> str | None:
    """Describe a cron expression in English, or return `None` if it is invalid.

    >>> in_words("0 6 * * mon")
    'At 06:00 on Monday'
    """
    try:
        return str(cronsim.CronSim(split_bounds(expression)[0], to_datetime(0)).explain())
    except (cronsim.CronSimError, ValueError):
        return None


def _normalize(expression: str) -> str:
    plain = standard_form(expression)
    if next(_library_matches(plain, "UTC", 0), None) is None:  # cronsim searches 50 years; calendars repeat within 28
        raise ConfigError(f"{brief(expression)} never matches: no date has this day, month and day of the week")
    return plain
