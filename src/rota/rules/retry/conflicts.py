"""When work runs again whose declared transaction has ended in a serialization failure or a deadlock."""

from __future__ import annotations

from collections.abc import Sequence

from rota._utils.clock import Micros
from rota.model import AttemptRow, Cause
from rota.rules.retry import BadWait, RetryPolicy
from rota.rules.retry.policies import Exponential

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


def may_repeat(error: BaseException, repeats: int, attempt: int, max_attempts: int, policy: RetryPolicy) -> bool:
    """Return whether work that has had this many repeats in a row gets another. If not, the conflict is an ordinary failure.

    >>> from rota.rules.retry import DEFAULT
    >>> [may_repeat(OSError(), repeats, 1, 5, DEFAULT) for repeats in (0, 9, 10)]
    [True, True, False]
    """
    if repeats >= MAX_REPEATS or max_attempts == 1:
        return False
    try:
        return policy.wait(attempt, error, 0.5) is not None
    except BadWait:  # the default policy replaces a faulty one
        return True
    except BaseException:  # noqa: BLE001  # even SystemExit; the ordinary failure asks the policy again, and reports that
        return False


def conflict_delay(repeat: int, draw: float) -> Micros:
    """Return the delay before the repeat with this number.

    >>> conflict_delay(1, 0.5), conflict_delay(10, 0.5)
    (50000, 2000000)
    """
    return _BACKOFF.wait(repeat, Exception(), draw)
