"""Short forms of durations and counts, for tables and alerts."""

from __future__ import annotations

from rota._utils.clock import SECOND, Micros

_SECONDS = {"d": 86_400, "h": 3_600, "m": 60, "s": 1}


def format_duration(seconds: float) -> str:
    """Format a duration in at most two units.

    >>> format_duration(0.0123), format_duration(4.26), format_duration(75), format_duration(5400), format_duration(200_000)
    ('12ms', '4.3s', '1m15s', '1h30m', '2d7h')
    """
    if seconds < 0.9995:
        return f"{seconds * 1000:.0f}ms"
    if seconds < 9.95:
        return f"{seconds:.1f}s"
    left = round(seconds)
    for large, small in (("d", "h"), ("h", "m"), ("m", "s")):
        if left >= _SECONDS[large]:
            whole, rest = divmod(left, _SECONDS[large])
            part = rest // _SECONDS[small]
            return f"{whole}{large}{part}{small}" if part else f"{whole}{large}"
    return f"{left}s"


def elapsed(earlier: Micros, later: Micros) -> str:
    """Format the time between two timestamps. A negative difference, from clock skew, counts as zero."""
    return format_duration(max(0, later - earlier) / SECOND)


def plural(number: int, noun: str = "job") -> str:
    """Format a count with its noun.

    >>> plural(1), plural(2)
    ('1 job', '2 jobs')
    """
    return f"{number} {noun}" if number == 1 else f"{number} {noun}s"
