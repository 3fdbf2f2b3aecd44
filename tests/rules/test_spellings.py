"""Durations, rates, cron expressions, zones, times and states, as people write them."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta, timezone
from typing import Any
from zoneinfo import ZoneInfo, available_timezones

import pytest

from rota import ConfigError, Cron, Rota
from rota._utils.clock import LONGEST, SECOND, to_duration
from rota.model import State
from rota.retries import Exponential
from rota.rules.limits.sizes import read_rate, read_size
from rota.rules.retry.policies import policy_of
from rota.rules.times import parse_time


@pytest.mark.parametrize(
    ("seconds", "spellings"),
    [
        (300, ["5min", "5 Minutes", "5 mins ", '"5m"', "300", "PT5M", "0:05:00", "5\u00a0min"]),
        (5_400, ["1.5 hours", "1 hour 30 minutes", "1 hour and 30 minutes", "1hr, 30min", "01:30:00"]),
        (93_600, ["1 day, 2:00:00", "1 02:00:00", "P1DT2H"]),
        (0.5, [".5s", "500 msec"]),
        (LONGEST / SECOND, ["9" * 400 + "d"]),
    ],
)
def test_a_duration_is_parsed_in_its_common_spellings(seconds: float, spellings: list[str]) -> None:
    assert {to_duration(text, "delay") for text in spellings} == {seconds * SECOND}


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("1:30", "hours and minutes, or minutes and seconds"),
        ("1,5h", "comma"),
        ("1 month", "vary in length"),
        ("P1M", "vary in length"),
        ("1h30", "no unit"),
        ("-5m", "negative"),
        ("2 fortnights", "'fortnights' is unknown"),
        ("1 000s", "not a duration"),
        ("PT", "not a duration"),
    ],
)
def test_an_ambiguous_duration_is_refused_with_the_cause(text: str, cause: str) -> None:
    with pytest.raises(ConfigError, match=f"^delay=.*{cause}"):
        to_duration(text, "delay")


def test_retry_delays_may_be_text() -> None:
    policies = ["5min", ["1s", "5min"], {ValueError: "5min"}, Exponential("4min", cap="5min"), lambda attempt, error: "5min"]
    assert {policy_of(policy).wait(2, ValueError(), 0.5) for policy in policies} == {300 * SECOND}


@pytest.mark.parametrize(
    ("clean", "spellings"),
    [
        ("10/m", ["10 per minute", "10 a minute", "10 Per Min", "10 jobs/min", "10 requests per 60 seconds", "'10/m'"]),
        ("1/2s", ["0.5/s", ".5 per second", "1 every 2 seconds"]),
        ("1/3s", [f"{1 / 3}/s"]),
        ("2/s", ["1/0.5s", "1/500ms"]),
        ("1/40s", ["1.5/m"]),
        ("3/7d", ["3 per week"]),
    ],
)
def test_a_rate_is_parsed_in_its_common_spellings(clean: str, spellings: list[str]) -> None:
    assert {str(read_rate(text)) for text in spellings} == {clean}
    assert read_size(spellings[0]) == read_size(clean)


@pytest.mark.parametrize(
    ("typed", "standard"),
    [
        ("0 9 * * SAT-SUN", "0 9 * * 6-7"),
        ("0 9 * * MON-SUN/2", "0 9 * * 1-7/2"),
        ("0 9 * * fri-mon", "0 9 * * 5-7,0-1"),
        ("0 22-2 * Nov-Feb *", "0 22-23,0-2 * 11-12,1-2 *"),
        ("0 9 * * 1, 3", "0 9 * * 1,3"),
        ("0 9 * January Monday - Thurs", "0 9 * jan mon-thu"),
        ("0 0 12 * * ?", "0 0 12 * * *"),
        ("0 0 12 ? * MON#2 *", "0 0 12 * * mon#2"),
        ("0 12 ? * 1", "0 12 * * 1"),
        ('"@Daily" ', "0 0 * * *"),
        ("0 9 LW * SUN-SAT", "0 9 lw * sun-sat"),
    ],
)
def test_a_cron_dialect_is_converted_to_the_standard_expression(typed: str, standard: str) -> None:
    assert Cron(typed).expression == standard


@pytest.mark.parametrize(
    ("typed", "cause"),
    [
        ("0 0 12 ? * 2", "Sunday in Quartz"),
        ("0 12 * * ? *", "first of six fields is the second"),
        ("0 0 9, * * *", "bad hour '9,'"),
        ("50-10 * * * *", "bad minute '50-10'.*ascending"),
        ("0 9 * * 9-1", "bad day of the week '9-1'"),
        ("CRON_TZ=Asia/Tokyo 0 9 * * *", "zone="),
        ("@every 5m", "the aliases are @hourly"),
    ],
)
def test_an_ambiguous_cron_expression_is_refused_with_the_cause(typed: str, cause: str) -> None:
    with pytest.raises(ConfigError, match=cause):
        Cron(typed)


def test_a_cron_step_beyond_its_field_is_warned_about(caplog: pytest.LogCaptureFixture) -> None:
    task = Rota("memory://").task(name="tick")(lambda: None)
    task.schedule(Cron("*/60 * * * *", name="hourly"))
    assert not caplog.text
    task.schedule("*/90 * * * *")
    assert "*/90 is larger than the range of the minute, so it matches only 0" in caplog.text


def test_a_time_zone_is_parsed_in_its_common_spellings() -> None:
    assert {Cron("@daily", zone=zone).zone for zone in (UTC, "utc", "Z", ZoneInfo("UTC"))} == {"UTC"}
    spellings = (ZoneInfo("America/New_York"), "America/New York", " America/New_York ")
    assert {Cron("@daily", zone=zone).zone for zone in spellings} == {"America/New_York"}


@pytest.mark.parametrize(
    ("zone", "cause"),
    [("UTC+2", "is an offset"), (timezone(timedelta(hours=2)), "not a named"), ("berlin", "did you mean 'Europe/Berlin'")],
)
def test_an_ambiguous_zone_is_refused_with_the_cause(zone: Any, cause: str) -> None:
    with pytest.raises(ConfigError, match=cause):
        Cron("@daily", zone=zone)


@pytest.mark.parametrize(
    "text",
    [
        "2030-01-31t08:00z",
        " 2030-01-31 8:00 UTC",
        "2030-01-31 09:00:00 +0100",
        "2030-01-31 09:00:00 +0100 CET",
        "2030-01-31 9:00 UTC+1",
        "2030-01-31 5pm Asia/Tokyo",
        "2030-01-31T09:00[Europe/Berlin]",
        "2030-01-31T08:00Z[Europe/Berlin]",
        "2030-01-31 00:00:00 -0800 PST",
        "20300131T080000Z",
        "2030-01-31T08:00:00.000000000Z",
    ],
)
def test_a_time_is_parsed_in_its_common_spellings(text: str) -> None:
    assert parse_time(text) == datetime(2030, 1, 31, 8, tzinfo=UTC)


@pytest.mark.slow
def test_every_zone_follows_every_spelling_of_a_time() -> None:
    for name in available_timezones() - {"localtime"}:
        moment = datetime(2030, 1, 31, 21, tzinfo=ZoneInfo(name))
        texts = [f"{moment.isoformat()}[{name}]"]
        if "/" in name:
            texts += [f"2030-01-31 {clock} {name}" for clock in ("21:00", "21:00:00", "21", "2100", "9pm", "9:00 PM")]
            texts += [f"20300131T2100[{name}]"]
            assert parse_time(f"2030-01-31 {name}") == moment.replace(hour=0)
        assert {parse_time(text) for text in texts} == {moment}


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("01/02/2030 09:00", "order of day and month"),
        ("2030-01-31-09-15", "minutes or with an offset"),
        ("2030-02-30 09:00", "day .* range"),
        ("2030-01-31 13:00 am", "hour must be"),
        ("2030-01-31T09.30Z", "not a timestamp"),
        ("2030-01-31+01:00", "not a timestamp"),
        ("1801011200000", "not a timestamp"),
        ("2030-01-31T09:00+01:00[Asia/Tokyo]", "does not go with it"),
        ("2030-01-31 09:00-11:00 UTC", "does not go with it"),
        ("2030-01-31 09:00-11:00 PST", "does not go with it"),
        ("2030-07-31 09:00 EST", "ends in 'EST'"),
        ("2030-03-31 02:30 Europe/Berlin", "clocks change"),
        ("2030-10-27 02:30 Europe/Berlin", "clocks change"),
    ],
)
def test_an_ambiguous_time_is_refused_with_the_cause(text: str, cause: str) -> None:
    with pytest.raises(ConfigError, match=cause):
        parse_time(text, UTC)


def test_state_names_are_accepted_in_any_case() -> None:
    with Rota("memory://") as app:
        job = app.send("greet")
        assert [each.id for each in app.jobs(status=["QUEUED ", "Failed"])] == [job.id]
        job.cancel()
        assert app.purge(Canceled=0) == {State.CANCELLED: 1}
