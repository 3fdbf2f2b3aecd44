"""The run times of cron expressions, also across daylight saving changes, and the expressions that are refused."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Any

import pytest

from rota import ConfigError, Cron

CHANGES = {
    "midnight in spring": ("0 0 * * *", "America/Los_Angeles", "2022-03-12T12:00", "13 00:00-0800, 14 00:00-0700"),
    "some days in spring": ("0 0 * * 0-4", "America/Chicago", "2021-03-12T12:00", "14 00:00-0600, 15 00:00-0500"),
    "an hour that is left out": ("0 2 * * *", "America/New_York", "2013-03-10T00:00", "10 03:00-0400, 11 02:00-0400"),
    "two times within it": ("15,45 2 * * *", "Europe/Berlin", "2016-03-27T00:00", "27 03:00+0200, 28 02:15+0200"),
    "a midnight that is left out": ("@daily", "America/Sao_Paulo", "2017-10-14T12:00", "15 01:00-0200, 16 00:00-0200"),
    "an hour that is repeated": ("30 2 * * *", "Europe/Berlin", "2015-10-25T00:00", "25 02:30+0200, 26 02:30+0100"),
    "asked in its second run": ("30 2 * * *", "Europe/Berlin", "2015-10-25T01:10", "26 02:30+0100, 27 02:30+0100"),
    "hourly in autumn": ("30 * * * *", "Europe/Berlin", "2015-10-25T00:00", "25 02:30+0200, 25 02:30+0100"),
    "hourly in spring": ("30 * * * *", "Europe/Berlin", "2016-03-27T00:00", "27 01:30+0100, 27 03:30+0200"),
    "with seconds in autumn": ("0 30 2 * * *", "Europe/Berlin", "2015-10-25T00:00", "25 02:30+0200, 26 02:30+0100"),
    "with seconds in spring": ("0 30 2 * * *", "Europe/Berlin", "2016-03-27T00:00", "27 03:00+0200, 28 02:30+0200"),
    "within its minute": ("10,40 30 2 * * *", "Europe/Berlin", "2015-10-25T00:30:10", "25 02:30+0200, 26 02:30+0100"),
    "hourly with seconds": ("0 30 * * * *", "Europe/Berlin", "2015-10-25T00:00", "25 02:30+0200, 25 02:30+0100"),
    "every minute of a repeated hour": ("0 * 2 * * *", "Europe/Berlin", "2015-10-25T00:58", "25 02:59+0200, 25 02:00+0100"),
    "before its start": ("0 9 * * * from 2030-01-05T09:00Z", "UTC", "2030-01-01T00:00", "05 09:00+0000, 06 09:00+0000"),
    "after its start": ("0 9 * * * from 2030-01-05T09:00Z", "UTC", "2030-01-07T09:00", "08 09:00+0000, 09 09:00+0000"),
    "weekly in autumn": ("0 12 * * 1", "Europe/Berlin", "2013-10-21T00:00", "21 12:00+0200, 28 12:00+0100"),
    "weekly in spring": ("0 16 * * TUE", "Europe/Brussels", "2019-03-26T00:00", "26 16:00+0100, 02 16:00+0200"),
    "an odd offset": ("0 9 * * *", "Asia/Kathmandu", "2030-01-01T00:00", "01 09:00+0545, 02 09:00+0545"),
    "either kind of day": ("0 0 2 * fri", "UTC", "2030-01-01T00:00", "02 00:00+0000, 04 00:00+0000"),
    "a step beyond its field": ("*/90 * * * *", "UTC", "2030-01-01T00:00", "01 01:00+0000, 01 02:00+0000"),
    "the last day": ("0 0 L * *", "UTC", "2030-01-01T00:00", "31 00:00+0000, 28 00:00+0000"),
}
"""An expression, its zone, a moment in UTC, and the next two runs by day and time."""


@pytest.mark.parametrize("case", CHANGES)
def test_scheduled_runs_follow_the_calendar_of_their_time_zone(case: str) -> None:
    expression, zone, after, expected = CHANGES[case]
    cron = Cron(expression, zone=zone)
    first, second = cron.upcoming(datetime.fromisoformat(after).replace(tzinfo=UTC), 2)
    assert f"{first:%d %H:%M%z}, {second:%d %H:%M%z}" == expected
    assert cron.upcoming(first, 1)[0].isoformat() == second.isoformat()


@pytest.mark.parametrize(
    ("expression", "options", "words"),
    [
        ("0 3 * *", {}, "wrong number of fields.*such as"),
        ("0 0 3 * * * 2030", {}, "wrong number of fields"),
        ("@reboot", {}, "not a valid cron expression"),
        (5, {}, "not a valid cron expression"),
        ("0 24 * * *", {}, "bad hour"),
        ("0 0 31 2 *", {}, "bad day-of-month"),
        ("0 0 */31 2 mon#5", {}, "never matches"),
        ("@daily", {"zone": "Europe/Atlantis"}, "is unknown.*tzdata"),
        ("@daily", {"zone": "Europe"}, "is unknown"),
        ("@daily", {"zone": "../passwd"}, "is unknown"),
        ("@daily", {"zone": "localtime"}, "can differ between workers"),
        ("@daily", {"zone": 2}, "not a named time zone"),
        ("@daily", {"name": ""}, "a name must be a string"),
        ("@daily", {"catch_up": True}, "not a duration"),
    ],
)
def test_invalid_input_is_refused_with_a_clear_error(expression: Any, options: dict[str, Any], words: str) -> None:
    with pytest.raises(ConfigError, match=words):
        Cron(expression, **options)


@pytest.mark.parametrize("count", [-1, "3", 2**64])
def test_upcoming_needs_a_count(count: Any) -> None:
    with pytest.raises(ConfigError, match="the number of run times"):
        Cron("@daily").upcoming("2030-01-01T00:00Z", count)


def test_localtime_is_refused_even_if_the_zone_database_lacks_it(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("zoneinfo.available_timezones", lambda: {"build/etc/localtime"})
    with pytest.raises(ConfigError, match="can differ between workers"):
        Cron("@daily", zone="localtime")
