"""Parses option values: durations (`90`, `5m`, `1h30m`), memory sizes (`512MB`, `256MiB`) and timestamps."""

from __future__ import annotations

import re
from collections.abc import Iterable
from datetime import datetime, timedelta

import click

from rota._utils.clock import SECOND, Duration, to_duration, to_time_left
from rota._utils.spellings import warn_of_quantity
from rota._utils.text import trim
from rota.cli.repeats import Repeatable
from rota.errors import ConfigError
from rota.rules.options import check_name
from rota.rules.times import parse_time

_SIZE_UNITS = {"": 1} | {
    f"{prefix}{binary}": base**power for power, prefix in enumerate("kmgt", 1) for binary, base in (("", 1_000), ("i", 1_024))
}
_SIZE = re.compile(r"(\d{1,20}(?:\.\d+)?)\s*([kmgt]i?)?b?", re.IGNORECASE)


def duration(value: Duration) -> float:
    """Parse a duration option into seconds, at most a century. A default from Django's settings need not be text."""
    try:
        return to_duration(value, "") / SECOND
    except ConfigError as error:
        raise click.BadParameter(str(error).removeprefix("=")) from None


def time_left(text: str) -> timedelta:
    """Parse a job's delay, timeout or expiry. Like the option in Python, it refuses a Unix time."""
    try:
        return timedelta(microseconds=to_time_left(text, ""))
    except ConfigError as error:
        raise click.BadParameter(str(error).removeprefix("=")) from None


def wait_limits(ctx: click.Context, param: click.Parameter, values: Iterable[str]) -> dict[str | None, float]:
    """Parse the values of `--max-wait`, each a duration or `QUEUE=DURATION`, into seconds by queue."""
    parts = (value.rpartition("=") for value in values)
    try:
        return {check_name("queue", queue) if named else None: duration(time) for queue, named, time in parts}
    except ConfigError as error:
        raise click.BadParameter(str(error)) from None


def comma_separated(values: Iterable[str]) -> list[str]:
    """Return the distinct items of a repeatable option whose values may be lists.

    >>> comma_separated(["mail, reports", "mail", "video"])
    ['mail', 'reports', 'video']
    """
    return list(dict.fromkeys(item.strip() for value in values for item in value.split(",") if item.strip()))


def memory_size(text: str | int) -> int:
    """Parse a memory size option into bytes.

    >>> memory_size("512MB"), memory_size("1.5 g"), memory_size("256MiB")
    (512000000, 1500000000, 268435456)
    """
    found = _SIZE.fullmatch(trim(str(text)))
    if found is None or not (number := int(float(found[1]) * _SIZE_UNITS[(found[2] or "").lower()])):
        raise click.BadParameter(f"{text!r} is not a memory size: write 512MB, 1.5GB or 256MiB")
    warn_of_quantity(found[0])
    return number


def timestamp(text: str) -> datetime:
    """Parse a timestamp option, which must have a time zone."""
    try:
        return parse_time(text)
    except ConfigError as error:
        raise click.BadParameter(str(error)) from None


max_wait_option = click.option(
    "--max-wait",
    cls=Repeatable,
    callback=wait_limits,
    metavar="[QUEUE=]DURATION",
    help="Report due jobs that have waited longer than this, such as 5m or reports=2h. Can be repeated.",
)
