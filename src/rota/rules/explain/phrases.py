"""Times, durations and attempts as explanations and problems write them."""

from __future__ import annotations

import re

from rota._utils.clock import SECOND, Micros, to_datetime
from rota._utils.durations import format_duration
from rota.model import JobRow

_CELERY_START = re.compile(r'\{"id":"[^"]*","(?:args|secret_envelope)":')
"""How the arguments of a Celery job begin. A preview may lack their end, which has the message."""


def attempt_limit(job: JobRow) -> int | None:
    """Return the job's `max_attempts`, or `None` for a Celery task, which runs again only if its own code retries it."""
    return None if _CELERY_START.match(str(job.args)) else job.max_attempts


def attempts_of(job: JobRow, separator: str = " of ") -> str:
    """Return the job's attempts so far with their limit, such as "2 of 5"."""
    limit = attempt_limit(job)
    return str(job.attempt) if limit is None else f"{job.attempt}{separator}{limit}"


def format_time(micros: Micros) -> str:
    return to_datetime(micros).isoformat(sep=" ", timespec="seconds")


def rough_duration(micros: Micros) -> str:
    """Format a duration for a sentence. From two minutes on, it is rounded to whole minutes.

    >>> rough_duration(61_000_000), rough_duration(310_000_000)
    ('61 s', '5 min')
    """
    seconds = micros / SECOND
    return format_duration(seconds if seconds < 120 else round(seconds / 60) * 60)
