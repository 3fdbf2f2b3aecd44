"""A schedule's expression and run times as the command line and the dashboard show them."""

from __future__ import annotations

from rota._utils.clock import Micros
from rota.errors import ConfigError
from rota.rules.schedules.bounds import split_bounds
from rota.rules.schedules.cron import in_words
from rota.rules.schedules.cron_syntax import misleading_step
from rota.rules.schedules.intervals import interval_in_words, parse_every
from rota.rules.times import in_zone, timestamp_of


def timing_text(cron: str, zone: str) -> str:
    """Return the expression, with its time zone unless it is an interval."""
    fields = split_bounds(cron)[0]
    return cron if fields.startswith("@every") else cron.replace(fields, f"{fields} in {zone}", 1)


def timing_in_words(cron: str, zone: str) -> str | None:
    """Describe when a schedule runs, or return `None` if this release cannot read its expression."""
    try:
        every = parse_every(cron)
    except ConfigError:
        return None
    words = in_words(cron) if every is None else interval_in_words(every.interval)
    _, _, until = split_bounds(cron)
    if words is None or until is None:
        return words
    return f"{words}, until {local_time(timestamp_of(until, 'until'), zone)}"


def timing_warning(cron: str) -> str | None:
    """Return a warning if the expression probably does not mean what its author wanted."""
    problem = None if cron.startswith("@every") else misleading_step(cron)
    return problem and f"{problem}; list the times instead, or use an interval"


def local_time(at: Micros, zone: str) -> str:
    """Return a run's weekday, date and time in its schedule's zone."""
    moment = in_zone(at, zone)
    return f"{moment:%a} {moment.isoformat(' ', 'seconds')}"
