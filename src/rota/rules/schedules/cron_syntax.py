"""Rewrites the common dialects of cron expressions into the standard form, which is the one that is stored."""

from __future__ import annotations

import re
from datetime import UTC, datetime
from typing import TYPE_CHECKING, NamedTuple, NoReturn

from rota._utils.lazy_modules import LazyModule
from rota._utils.text import trim
from rota.codec.values import brief
from rota.errors import ConfigError
from rota.rules.schedules.bounds import split_bounds

if TYPE_CHECKING:
    import cronsim
else:
    cronsim = LazyModule("cronsim")

SYNTAX_HINT = "write minute, hour, day of the month, month and day of the week, such as '30 3 * * mon-fri'"

_ALIASES = {
    "@hourly": "0 * * * *",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@weekly": "0 0 * * 0",
    "@monthly": "0 0 1 * *",
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
}


class _Field(NamedTuple):
    name: str
    first: int
    last: int
    names: tuple[str, ...] = ()


_MONTHS = "january february march april may june july august september october november december"
_HOUR = _Field("hour", 0, 23)
_DAY = _Field("day of the month", 1, 31)
_MONTH = _Field("month", 1, 12, tuple(_MONTHS.split()))
_WEEKDAY = _Field("day of the week", 0, 6, ("sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"))
_FIELDS = (_Field("second", 0, 59), _Field("minute", 0, 59), _HOUR, _DAY, _MONTH, _WEEKDAY)


def standard_form(expression: str) -> str:
    """Return the expression in standard syntax and lower case. Raises `ConfigError` with the cause.

    >>> standard_form("0 9 * * SAT-SUN"), standard_form("0 0 12 * * ?"), standard_form("0 9 * * Monday, Friday")
    ('0 9 * * 6-7', '0 0 12 * * *', '0 9 * * mon,fri')
    """
    if not isinstance(expression, str):
        _refuse(expression, "it is not a string")
    plain = " ".join(trim(expression).lower().replace("\u2013", "-").split())
    if plain.startswith("@"):
        return _ALIASES.get(plain) or _refuse(expression, f"the aliases are {', '.join(_ALIASES)}")
    if plain.startswith(("tz=", "cron_tz=")):
        _refuse(expression, "it names a time zone", "pass that as Cron(expression, zone=…)")
    texts = re.sub(r"(?<=\w)(?: ?(,) ?| (-) )(?=\w)", r"\1\2", plain).split()
    quartz = len(texts) > 5 and "?" in texts
    if quartz and texts[-1] == "*" and len(texts) == 7:  # every year
        texts.pop()
    if len(texts) not in (5, 6):
        _refuse(expression, f"wrong number of fields: {len(texts)} instead of 5, or 6 with seconds first")
    fields = dict(zip(_FIELDS[-len(texts) :], texts, strict=True))
    if any(text == "?" and field not in (_DAY, _WEEKDAY) for field, text in fields.items()):
        _refuse(expression, "? stands only for a day of the month or week, and the first of six fields is the second")
    if quartz and re.search(r"(?<![#/\d])\d|/", fields[_WEEKDAY]):
        _refuse(expression, "with ?, day 1 of the week is Sunday in Quartz but Monday in cron", "name the days, as in mon-fri")
    return " ".join(_standard_field(expression, field, text) for field, text in fields.items())


def misleading_step(expression: str) -> str | None:
    """Describe a step that is larger than its field, which cron accepts but reads as the field's first value.

    Also one that follows a single day of the week, which people write for "every second Monday", and one in the hours or days
    of an expression that matches every minute. Also every minute of a single hour.

    >>> misleading_step("*/90 * * * *")
    'the step in */90 is larger than the range of the minute, so it matches only 0'
    """
    texts = split_bounds(expression)[0].split()
    if texts and (found := re.search(r"(?:^|,)(\w+/\d+)", texts[-1])):
        return f"the step in {found[1]} counts days from that day to the end of each week, and does not skip weeks"
    for field, text in zip(reversed(_FIELDS), reversed(texts), strict=False):
        if (found := re.fullmatch(r"\*/(\d+)", text)) and int(found[1]) > field.last - field.first + 1:
            return f"the step in {text} is larger than the range of the {field.name}, so it matches only {field.first}"
    if found := re.match(r"\* (?:(\*/\d+) \S+|\* (\*/\d+)) \S+ \S+$", " ".join(texts)):
        unit = "hours" if found[1] else "days"
        return f"the minute is * instead of a number, so it runs every minute of the {unit} that {found[1] or found[2]} matches"
    if found := re.match(r"\* (\d+) \S+ \S+ \S+$", " ".join(texts)):
        return f"it runs 60 times, from {found[1]}:00 to {found[1]}:59 (the minute 0 runs once, and 0-59 confirms all 60)"
    return None


def _standard_field(expression: str, field: _Field, text: str) -> str:
    short = re.sub(r"[a-z]{4,}", lambda word: _abbreviated(field, word[0]), "*" if text == "?" else text)
    standard = ",".join(_unwrapped(field, term) for term in short.split(","))
    try:
        cronsim.CronSim(" ".join(standard if each is field else "*" for each in _FIELDS), datetime(2000, 1, 1, tzinfo=UTC))
    except (cronsim.CronSimError, ValueError):
        names = f" or {field.names[0][:3]} to {field.names[-1][:3]}" if field.names else ""
        _refuse(
            expression,
            f"bad {field.name} {brief(text)}",
            f"use {field.first} to {field.last}{names}, in lists, ascending ranges and steps such as 1,3 or 1-5 or */2",
        )
    return standard


def _abbreviated(field: _Field, word: str) -> str:
    return word[:3] if any(name.startswith(word) for name in field.names) else word


def _unwrapped(field: _Field, term: str) -> str:
    """Split a range that passes the end of the day, week or year, such as `fri-mon`."""
    found = re.fullmatch(r"(\w+)-(\w+)(/\d+)?", term)
    if found is None or field not in (_HOUR, _MONTH, _WEEKDAY):
        return term
    numbers = {name[:3]: number for number, name in enumerate(field.names, field.first)}
    start, end = (int(each) if re.fullmatch("[0-9]{1,2}", each) else numbers.get(each) for each in found.group(1, 2))
    if start is None or end is None or start <= end:
        return term
    if field is _WEEKDAY and end == 0:  # Sunday is also 7
        return f"{start}-7{found[3] or ''}"
    if found[3]:
        return term
    return f"{start}-{7 if field is _WEEKDAY else field.last},{field.first}-{end}"


def _refuse(expression: object, cause: str, advice: str = SYNTAX_HINT) -> NoReturn:
    raise ConfigError(f"{brief(expression)} is not a valid cron expression ({cause}): {advice}") from None
