"""Parsing and formatting durations."""

from __future__ import annotations

import pytest

from rota._utils.durations import format_duration, parse_duration


@pytest.mark.parametrize(
    ("text", "span"),
    [
        ("90", 90),
        ("90s", 90),
        ("5m", 300),
        ("1h30m", 5_400),
        ("2d", 172_800),
        ("1w", 604_800),
        ("250ms", 0.25),
        ("1.5h", 5_400),
        ("0", 0),
        (" 1H 30M ", 5_400),
        ("0.5", 0.5),
    ],
)
def test_a_duration_is_parsed(text: str, span: float) -> None:
    assert parse_duration(text) == pytest.approx(span)


@pytest.mark.parametrize("text", ["", "s", "-5", "1h30", "5x", "m5", "1e3", "nan", "inf", "½h", "5m,3s"])
def test_an_invalid_duration_is_refused_with_examples(text: str) -> None:
    with pytest.raises(ValueError, match="write 90, 90s, 5m, 1h30m or 2d"):
        parse_duration(text)


@pytest.mark.parametrize(
    ("span", "text"),
    [
        (-1, "0 s"),
        (0.0004, "0.4 ms"),
        (0.9999, "1 s"),
        (9.94, "9.9 s"),
        (9.96, "10 s"),
        (119.6, "2 min"),
        (7_199.9, "2 h"),
        (176_400, "2 days 1 h"),
    ],
)
def test_a_duration_is_formatted_with_at_most_two_units(span: float, text: str) -> None:
    assert format_duration(span) == text
