"""Parses time zones, and times written as text."""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import UTC, datetime, timedelta, timezone, tzinfo
from typing import TYPE_CHECKING, TypeVar

from rota._utils.clock import Micros, to_datetime, to_timestamp
from rota._utils.durations import parse_duration
from rota._utils.lazy_modules import LazyModule
from rota._utils.text import trim
from rota.codec.values import brief
from rota.errors import ConfigError

if TYPE_CHECKING:
    import zoneinfo
else:
    zoneinfo = LazyModule("zoneinfo")

T = TypeVar("T")

_TIME = (  # compiled on first use
    r"(?ai)(?P<date>\d{4}-?(?:\d\d-?\d\d|W\d\d-?\d))"
    r"(?:(?:[T_:/@-]|,?\s+)(?P<time>\d\d?(?::\d\d(?::\d\d(?:[.,]\d+)?)?)?|\d{4}|\d{6}(?:[.,]\d+)?)"
    r"(?:\s*(?P<half>[ap]m)\b)?\s*(?:(?:UTC|GMT)?(?P<offset>[+-]\d\d?(?::\d\d(?::\d\d)?)?|[+-]\d{4}(?:\d\d)?))?)?"
    r"\s*\[?(?P<zone>[a-z][\w/+-]*)?\]?"
    r"(?:(?<=\dZ)\[[\w/+-]+\])?"  # in RFC 9557's `08:00Z[Europe/Berlin]`, the zone does not change the moment
)
_EXAMPLE = "write 2030-01-31T09:00+01:00 or 2030-01-31 09:00 Europe/Berlin"


def time_of(when: datetime | str, name: str, default_zone: tzinfo | None = None) -> datetime:
    """Return a time that may be given as text. Raises `ConfigError`, naming the argument `name`."""
    try:
        return parse_time(when, default_zone) if isinstance(when, str) else when
    except ConfigError as error:
        raise ConfigError(f"{name}={error}") from None


def timestamp_of(when: datetime | str, name: str) -> Micros:
    return to_timestamp(time_of(when, name), name)


def time_or_duration(value: T, name: str) -> T | datetime:
    """For an argument that takes either, turn text that is a time and no duration into a `datetime`."""
    if isinstance(value, str):
        try:
            parse_duration(value)
        except ValueError:
            if re.fullmatch(_TIME, trim(value)):
                return time_of(value, name)
    return value


def parse_time(text: str, default_zone: tzinfo | None = None) -> datetime:
    """Parse an ISO 8601 time with an offset or the name of a time zone. Raises `ConfigError` with the cause.

    >>> print(parse_time("2030-01-31 9:00 Europe/Berlin"), parse_time("2030-01-31 09:00 utc"))
    2030-01-31 09:00:00+01:00 2030-01-31 09:00:00+00:00
    """
    plain = trim(text)
    found = re.fullmatch(_TIME, plain)
    if found is None:
        unordered = re.match(r"\d\d?[/.-]\d\d?[/.-]\d", plain)
        cause = " (the order of day and month is ambiguous)" if unordered else ""
        raise ConfigError(f"{brief(text)} is not a timestamp{cause}: {_EXAMPLE}")
    if found["offset"] and re.fullmatch(r"\d\d?-\d\d?", plain[found.start("time") : found.end("offset")]):
        raise ConfigError(f"{brief(text)} may end with minutes or with an offset: {_EXAMPLE}")
    try:
        clock = _padded(found["time"] or "00")
        offset = found["offset"] or ""
        moment = datetime.fromisoformat(f"{found['date'].upper()}T{clock}{offset[:1]}{_padded(offset[1:])}")
        if found["half"]:
            if not 1 <= moment.hour <= 12:
                raise ValueError("with am or pm, the hour must be in 1..12")
            moment = moment.replace(hour=moment.hour % 12 + (12 if found["half"].lower() == "pm" else 0))
    except ValueError as error:
        raise ConfigError(f"{brief(text)} is not a timestamp ({error}): {_EXAMPLE}") from None
    if moment.tzinfo is not None:
        if (name := found["zone"]) is None:
            return moment
        if _is_full_name(name) or _loads(name):
            agrees = _offset_in(name, moment) == moment.utcoffset()
        else:  # an abbreviation cannot be checked, so it must not follow what may be a range, as in `09:00-11:00 PST`
            may_be_range = found.end("time") == found.start("offset") and offset[0] == "-" and found["time"].count(":") < 2
            agrees = not may_be_range and name.lower() not in ("am", "pm")
        if not agrees:
            raise ConfigError(f"{brief(text)} has {name!r} after an offset that does not go with it: {_EXAMPLE}")
        return moment
    if found["zone"]:
        return _in_zone(moment, found["zone"], text)
    if default_zone is None:
        raise ConfigError(
            f"{brief(text)} has no time zone: end it with an offset such as +01:00, a name such as Europe/Berlin, or Z for UTC"
        )
    return _unambiguous(moment.replace(tzinfo=default_zone), text)


def time_text(at: Micros, zone: str) -> str:
    """Write a time in a named zone, as `parse_time` reads it. It has an offset only where the name leaves a doubt.

    >>> time_text(0, "Asia/Tokyo")
    '1970-01-01 09:00:00 Asia/Tokyo'
    """
    moment = in_zone(at, zone)
    text = f"{moment.replace(tzinfo=None)} {zone}"
    with suppress(ConfigError):
        if parse_time(text).utcoffset() == moment.utcoffset():
            return text
    return str(moment)


def zone_name(zone: str | tzinfo) -> str:
    """Return the IANA name of a time zone, given as an object or as a name in any case. Raises `ConfigError`.

    >>> zone_name("utc"), zone_name("america/new york"), zone_name(zoneinfo.ZoneInfo("Europe/Berlin"))
    ('UTC', 'America/New_York', 'Europe/Berlin')
    """
    if isinstance(zone, timezone) and zone.utcoffset(None) == timedelta(0):
        return "UTC"
    given = zone if isinstance(zone, str) else getattr(zone, "key", None) or getattr(zone, "zone", None)  # pytz has `zone`
    if not isinstance(given, str):
        raise ConfigError(f"zone={brief(zone)} is not a named time zone: pass a name such as 'Europe/Berlin', or a ZoneInfo")
    name = trim(given)
    if not name:
        raise ConfigError(f"zone={brief(zone)} is empty: pass a name such as 'Europe/Berlin' or 'UTC'")
    if name.upper() in ("UTC", "Z"):
        return "UTC"
    # Where file names ignore case, any spelling loads, but only the exact one would load on other machines.
    if _loads(name) and not _loads(name.swapcase()):
        return name
    known = {each.lower(): each for each in zoneinfo.available_timezones()}
    known["localtime"] = "localtime"  # only some databases list it, and `load_zone` explains why it is refused
    wanted = name.lower().replace(" ", "_")
    if wanted not in known:
        if re.fullmatch(r"(utc|gmt)?_?[+-][\d:]+", wanted):
            raise ConfigError(
                f"zone={brief(zone)} is an offset, which ignores daylight saving time: use a name such as 'Europe/Berlin'"
            )
        if cities := sorted(each for key, each in known.items() if key.endswith(f"/{wanted}")):
            raise ConfigError(f"zone={brief(zone)} is unknown: did you mean {cities[0]!r}?")
    name = known.get(wanted, name)
    load_zone(name)
    return name


def load_zone(name: str) -> tzinfo:
    """Return the time zone with exactly this name. Raises `ConfigError`."""
    if name == "UTC":  # needs no time zone database
        return UTC
    if name == "localtime":
        raise ConfigError("zone='localtime' can differ between workers: name a time zone such as 'Europe/Berlin'")
    try:
        return zoneinfo.ZoneInfo(name)
    except (KeyError, ValueError, OSError):
        raise ConfigError(
            f"zone={brief(name)} is unknown: use a name such as 'Europe/Berlin'; install tzdata if the system has no time zones"
        ) from None


def in_zone(at: Micros, zone: str) -> datetime:
    """Return a time in the named zone, or in UTC if this process lacks that zone."""
    moment = to_datetime(at)
    with suppress(ConfigError, OverflowError):
        moment = moment.astimezone(load_zone(zone))
    return moment


def _loads(name: str) -> bool:
    try:
        load_zone(name)
    except ConfigError:
        return False
    return True


def _is_full_name(name: str) -> bool:
    return "/" in name or name.upper() in ("UTC", "GMT", "Z")


def _offset_in(zone: str, moment: datetime) -> timedelta | None:
    try:
        return moment.astimezone(load_zone(zone_name(zone))).utcoffset()
    except OverflowError:
        return None


def _padded(clock: str) -> str:
    return f"0{clock}" if len(clock.partition(":")[0]) == 1 else clock


def _in_zone(moment: datetime, name: str, text: str) -> datetime:
    if not _is_full_name(name):  # in summer, people who write EST or CET mean either
        raise ConfigError(f"{brief(text)} ends in {name!r}, which is not an offset or a time zone's full name: {_EXAMPLE}")
    return _unambiguous(moment.replace(tzinfo=load_zone(zone_name(name)) if "/" in name else UTC), text)


def _unambiguous(local: datetime, text: str) -> datetime:
    if local.utcoffset() != local.replace(fold=1).utcoffset():
        raise ConfigError(f"{brief(text)} is skipped or repeated when the clocks change: give an offset such as +01:00")
    return local
