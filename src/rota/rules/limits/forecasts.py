"""The least time in which a limit lets a backlog through."""

from __future__ import annotations

import math

from rota._utils.clock import Micros
from rota.rules.limits.sizes import Rate, read_size
from rota.rules.limits.status import LimitStatus


def time_to_admit(limit: LimitStatus, jobs: int, run_time: Micros | None, now: Micros) -> Micros | None:
    """Return the time until the last of `jobs` can start in this partition, if each costs one unit and runs for `run_time`.

    Returns `None` if it is paused, if its size is unknown, or if it limits concurrency and `run_time` is unknown.
    """
    if limit.size is None or limit.pause is not None:
        return None
    size = read_size(limit.size)
    closed = (limit.closed_until or now) - now
    if isinstance(size, Rate):
        if limit.left is not None:
            after_cooldown = closed + size.span(max(0, jobs - (limit.burst or jobs)))  # a cooldown saves up only the burst
            needed = size.span(max(0, jobs - limit.left))
            if limit.left < 0 and limit.opens_at is not None:  # the debt ends early if the rate was lowered
                needed = min(needed, limit.opens_at - now + size.span(jobs))
            return max(after_cooldown, needed)
        return (limit.opens_at or now) - now + size.span(max(0, jobs - 1))
    if run_time is None:
        return None
    return closed + math.ceil(max(0, jobs + limit.running - size.most) / size.most) * run_time
