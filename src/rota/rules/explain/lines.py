"""A job's place in line: how many jobs come before it, and how long a rate needs for them."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from msgspec import Struct

from rota._utils.clock import Micros
from rota._utils.formats import plural
from rota.model import JobRow
from rota.rules.explain.phrases import rough_duration
from rota.rules.limits.forecasts import time_to_admit
from rota.rules.limits.status import LimitStatus


class Line(Struct, frozen=True):
    """A held job's place in its partition."""

    ahead: int
    is_cut: bool
    """Whether the count has stopped at its cap, so that more jobs may be ahead."""
    takes_turns: bool
    """Whether fairness keys change the order."""
    wait: Micros | None
    """The time until its start, unless that would be a guess."""

    @property
    def is_first(self) -> bool:
        return not (self.ahead or self.is_cut or self.takes_turns)


def count_ahead(job: JobRow, others: Iterable[JobRow]) -> int:
    """Return how many of the others come before the job. Those of another fairness key at its priority take turns with it."""
    rivals = (other for other in others if other.fair == job.fair or other.priority != job.priority)
    return sum((-other.priority, other.due, other.id) < (-job.priority, job.due, job.id) for other in rivals)


def line_of(jobs: Sequence[JobRow], limit: LimitStatus, now: Micros, *, is_cut: bool, is_steady: bool) -> Line:
    """Return the place of the last of these held jobs. `is_steady` is whether each waits only for one start of a rate."""
    takes_turns = len(jobs) > 1 and any(each.fair is not None for each in jobs)
    wait = time_to_admit(limit, len(jobs), None, now) if is_steady and not takes_turns else None
    if wait is not None and any(each.expires_at is not None and each.expires_at <= now + wait for each in jobs):
        wait = None  # a job that expires takes no start
    return Line(count_ahead(jobs[-1], jobs), is_cut, takes_turns, wait)


def line_sentence(line: Line, limit: LimitStatus) -> str:
    count = f"at least {plural(line.ahead)}" if line.is_cut else plural(line.ahead)
    if line.is_first:
        return "It is first in line."
    if line.takes_turns:
        return f"Fairness keys take turns: it is behind {count} with its key or a higher priority."
    text = f"{count.capitalize()} {'is' if line.ahead == 1 else 'are'} ahead of it"
    if line.wait is None:
        return f"{text}."
    return f"{text}: {'over' if line.is_cut else 'about'} {rough_duration(line.wait)} at {limit.size}."
