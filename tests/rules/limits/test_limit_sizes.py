"""Parsing the sizes of limits: rates and concurrency."""

from __future__ import annotations

import math
from contextlib import suppress
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from rota._utils.clock import LONGEST, SECOND
from rota.errors import ConfigError
from rota.rules.limits import Limit
from rota.rules.limits.sizes import Concurrency, Rate, Size, equivalent, read_concurrency, read_rate, read_size

MINUTE, HOUR, DAY = 60 * SECOND, 3_600 * SECOND, 86_400 * SECOND


@pytest.mark.parametrize(
    ("text", "interval"),
    [
        ("1/s", SECOND),
        ("10/m", 6 * SECOND),
        ("10/h", 360 * SECOND),
        ("1000/day", 86_400_000),
        ("1/30s", 30 * SECOND),
        ("5/2 minutes", 24 * SECOND),
        ("1/7d", 7 * DAY),
        ("2/48h", DAY),
        ("  10 / 1 m  ", 6 * SECOND),
        ("010/01m", 6 * SECOND),
        ("1000000/s", 1),
        ("1/36500d", LONGEST),
    ],
)
def test_a_rate_is_one_start_each_interval(text: str, interval: int) -> None:
    assert read_rate(text).interval == interval


@pytest.mark.parametrize(
    ("unit", "length"),
    [
        *((unit, SECOND) for unit in ("s", "sec", "secs", "second", "seconds", "S", "Sec", "SECONDS")),
        *((unit, MINUTE) for unit in ("m", "min", "mins", "minute", "minutes", "Minute", "MINUTES")),
        *((unit, HOUR) for unit in ("h", "hr", "hrs", "hour", "hours", "H", "Hour", "HOURS")),
        *((unit, DAY) for unit in ("d", "day", "days", "D", "Day", "DAYS")),
    ],
)
def test_units_are_letters_or_names_in_either_case(unit: str, length: int) -> None:
    assert read_rate(f"1/{unit}").interval == length
    assert read_rate(f"1/3{unit}").interval == read_rate(f"1/3 {unit}").interval == 3 * length


@pytest.mark.parametrize(("text", "interval"), [("3/s", 333_334), ("7/m", 8_571_429), ("999999/s", 2), ("600001/s", 2)])
def test_an_interval_is_rounded_up_so_that_a_rate_is_never_faster_than_asked(text: str, interval: int) -> None:
    assert read_rate(text).interval == interval


NO_RATE = [
    "",
    "10",
    "/m",
    "10/",
    "10/1",
    "10m",
    "m/10",
    "10//m",
    "10/m/s",
    "ten/m",
    "10/month",
    "-10/m",
    "+10/m",
    "10/-1m",
    "1e3/s",
    "1,000/d",
    "1_000/d",
    "10/m!",
    "10/m\n10/s\x00",
    "\N{ARABIC-INDIC DIGIT ONE}/m",
    "10/\N{LATIN SMALL LETTER LONG S}",
    "1" * 16 + "/d",
    "1/" + "1" * 5_000 + "s",
    True,
    False,
    None,
    b"10/m",
    ("10", "m"),
    (10, 60),
    object(),
]


@pytest.mark.parametrize("given", NO_RATE, ids=lambda given: f"{given!r:.20}")
def test_an_invalid_rate_is_refused_with_examples(given: Any) -> None:
    with pytest.raises(
        ConfigError, match=r"is not a valid rate: write starts per period.*'10/m' or '1/30s'; the units are s, m"
    ):
        read_rate(given)


@pytest.mark.parametrize(
    ("given", "words"),
    [
        (10, r"rate=10 has no period: write, for example, '10/m'"),
        (0.5, r"rate=0.5 has no period"),
        (math.nan, r"rate=nan has no period"),
        ("0/s", r"both numbers must be more than 0; to run no jobs, use `rota limits pause`"),
        ("1/0s", r"both numbers must be more than 0"),
        ("1000001/s", r"rate='1000001/s' is too fast: the maximum is one start a microsecond"),
        ("999999999999999/d", r"is too fast"),
        ("1/36501d", r"longer than a century; use a shorter period"),
        ("1/999999999999999d", r"longer than a century"),
    ],
)
def test_a_rate_without_a_period_or_out_of_range_is_refused_with_the_reason(given: Any, words: str) -> None:
    with pytest.raises(ConfigError, match=words):
        read_rate(given)


rates = st.builds(
    lambda starts, many, unit: f"{starts}/{many}{unit}",
    st.integers(1, 10**6),
    st.integers(1, 36_500),
    st.sampled_from(["s", "min", "Hours", " D"]),
)


@pytest.mark.slow
@given(rates)
def test_no_window_of_a_period_holds_more_starts_than_asked_for(text: str) -> None:
    rate = read_rate(text)
    assert rate.starts * rate.interval >= rate.period
    assert (rate.interval - 1) * rate.starts < rate.period  # and no slower than that needs


@pytest.mark.slow
@given(st.builds(Concurrency, st.integers(1, 2_147_483_647)) | rates.map(read_rate))
def test_a_size_round_trips_through_its_text(size: Size) -> None:
    assert read_size(f"{size}") == size


@pytest.mark.slow
@given(st.text() | st.integers() | st.floats() | st.none() | st.booleans() | st.binary())
def test_any_limit_size_is_parsed_or_raises_config_error(given: Any) -> None:
    for read in (read_size, read_rate, read_concurrency, Limit):
        with suppress(ConfigError):
            read(given)


def test_rates_are_compared_by_their_interval() -> None:
    assert equivalent(read_rate("10/m"), read_rate("1/6 seconds"))
    assert not equivalent(read_rate("10/m"), read_rate("10/h"))
    assert not equivalent(Concurrency(2), Concurrency(3))
    assert not equivalent(Concurrency(2), Rate(2, SECOND))


@pytest.mark.parametrize("given", [1, 2, 1_000, 2_147_483_647])
def test_a_concurrency_limit_is_a_whole_number(given: int) -> None:
    assert read_concurrency(given) == Concurrency(given)


@pytest.mark.parametrize("given", [0, -1, 2_147_483_648, 10**400])
def test_a_number_out_of_range_is_refused(given: int) -> None:
    with pytest.raises(ConfigError, match=r"from 1 to 2147483647 jobs may run at once; to run none, use `rota limits pause`"):
        read_concurrency(given)


@pytest.mark.parametrize("given", [2.0, 1.5, math.inf, True, False, None, "2", "two", b"2", [], object()])
def test_a_size_that_is_not_a_whole_number_is_refused(given: Any) -> None:
    with pytest.raises(ConfigError, match=r"a concurrency limit must be a whole number, for example 2"):
        read_concurrency(given)


def test_a_rate_given_as_a_concurrency_limit_is_recognised() -> None:
    with pytest.raises(ConfigError, match=r"concurrency='10/m' is a rate, not a concurrency limit: pass rate='10/m'"):
        read_concurrency("10/m")


@pytest.mark.parametrize(("text", "size"), [("5", Concurrency(5)), (" 5 ", Concurrency(5)), ("5/s", Rate(5, SECOND))])
def test_a_size_is_set_at_run_time_as_a_number_or_a_rate(text: str, size: Size) -> None:
    assert read_size(text) == size


@pytest.mark.parametrize("text", ["0", "-1", "5.5", "0/s", "", "many", "99999999999999"])
def test_a_size_set_at_run_time_is_refused_like_a_declared_one(text: str) -> None:
    with pytest.raises(ConfigError, match=f"size '{text}'"):
        read_size(text)
