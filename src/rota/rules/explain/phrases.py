"""Times and durations as explanations and problems write them."""

from __future__ import annotations

from rota._utils.clock import SECOND, Micros, to_datetime
from rota._utils.durations import format_seconds


def format_time(micros: Micros) -> str:
    return to_datetime(micros).isoformat(sep=" ", timespec="seconds")


def format_duration(micros: Micros) -> str:
    """
    >>> format_duration(4_200_000), format_duration(61_000_000), format_duration(7_300_000_000)
    ('4.2 s', '61 s', '2 h 2 min')
    """
    seconds = micros / SECOND
    if seconds < 120:
        return f"{seconds:.1f} s" if seconds < 10 else f"{seconds:.0f} s"
    return format_seconds(round(seconds / 60) * 60)


def format_runtime(micros: Micros) -> str:
    return f"{micros / 1000:.3g} ms" if micros < SECOND else f"{micros / SECOND:.3g} s"
