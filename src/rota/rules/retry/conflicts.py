"""When work runs again whose declared transaction has ended in a serialization failure or a deadlock."""

from __future__ import annotations

from collections.abc import Sequence

from rota._utils.clock import Micros
from rota.model import AttemptRow, Cause
from rota.rules.retry import RetryPolicy
from rota.rules.retry.policies import Exponential, Never

MAX_REPEATS = 10
_BACKOFF = Exponential(0.05, cap=2, jitter=1)


def conflicts_in_a_row(attempts: Sequence[AttemptRow], *, has_causes: bool) -> int:
    """Return how many of a job's latest runs have ended in a conflict. In a store without causes, every release counts."""
    count = 0
    for each in reversed(attempts):
        if each.outcome != "released" or (has_causes and each.cause != Cause.CONFLICT):
            break
        count += 1
    return count


def conflict_delay(error: BaseException, repeats: int, max_attempts: int, policy: RetryPolicy, draw: float) -> Micros | None:
    """Return the delay for work that has had this many repeats in a row, or `None` if the conflict is an ordinary failure.

    >>> from rota.rules.retry import DEFAULT
    >>> [conflict_delay(OSError(), repeats, 5, DEFAULT, 0.5) for repeats in (0, 9, 10)]
    [50000, 2000000, None]
    """
    if repeats >= MAX_REPEATS or max_attempts == 1 or isinstance(policy, Never):
        return None
    return _BACKOFF.wait(repeats + 1, error, draw)
