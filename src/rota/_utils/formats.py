"""Short forms of elapsed times, sizes and counts, for tables and alerts."""

from __future__ import annotations

from rota._utils.clock import SECOND, Micros
from rota._utils.durations import format_duration


def elapsed(earlier: Micros, later: Micros) -> str:
    """Format the time between two timestamps. A negative difference, from clock skew, counts as zero."""
    return format_duration((later - earlier) / SECOND)


def format_size(size: int) -> str:
    """
    >>> format_size(45_600_000), format_size(2_340_000_000)
    ('46 MB', '2.3 GB')
    """
    return f"{size / 1e9:.1f} GB" if size >= 999_500_000 else f"{size / 1e6:.0f} MB"


def plural(number: int, noun: str = "job") -> str:
    """Format a count with its noun.

    >>> plural(1), plural(2)
    ('1 job', '2 jobs')
    """
    return f"{number} {noun}" if number == 1 else f"{number} {noun}s"
