"""Times and durations as explanations and problems write them."""

from __future__ import annotations

from rota._utils.clock import SECOND, Micros, to_datetime
from rota._utils.durations import format_duration


def format_time(micros: Micros) -> str:
    return to_datetime(micros).isoformat(sep=" ", timespec="seconds")


def rough_duration(micros: Micros) -> str:
    """Format a duration for a sentence. From two minutes on, it is rounded to whole minutes.

    >>> rough_duration(61_000_000), rough_duration(310_000_000)
    ('61 s', '5 min')
    """
    seconds = micros / SECOND
    return format_duration(seconds if seconds < 120 else round(seconds / 60) * 60)
