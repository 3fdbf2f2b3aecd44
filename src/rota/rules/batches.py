"""Decisions about batches: how many items a call takes, and what its end means for each."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros
from rota.model import Again, Cancelled, Cause, Claimed, Failure, Outcome, Released, Snoozed, Succeeded
from rota.model.batches import group_in
from rota.model.control import Retry
from rota.rules.retry.crashes import ALONE_AFTER, losses_of

MAX_SIZE = 10_000
"""The most items in a call. An enqueue counts that many, and one request stores their outcomes."""

LEFT_OUT = Released("its batch ran without it", keeps_position=True)
ROLLED_BACK = Released("its batch's transaction was rolled back, because another item failed", keeps_position=True)


_RETRY = "rota.signals.Retry"
"""The error type in the record of an item's attempt that ended with `Retry`, or with a subclass of it."""


def call_size(size: int, job: Claimed) -> int:
    """Return the most items in a call that this job leads. Each failure halves it.

    After a failure, a last attempt gets a call of its own. So does an item that may have to run alone in its worker.
    """
    failures = failures_of(job)
    return 1 if (failures and is_last_retry(job)) or losses_of(job) >= ALONE_AFTER else -(-size >> failures)


def failures_of(job: Claimed) -> int:
    """Return how many of an item's shared calls have failed or were lost. If its store does not say, any attempt may be one."""
    return job.attempt - 1 if job.spared is None else min(job.losses, job.attempt - 1) + job.spared


def item_failure(error: BaseException, failure: Failure) -> Failure:
    """Return the failure to store for an item, whose type shows whether the error is a `Retry`."""
    return replace(failure, type=_RETRY) if isinstance(error, Retry) else failure


def is_last_retry(job: Claimed) -> bool:
    """Return whether this is the last of several attempts. An item must not lose that for the fault of another."""
    return job.attempt > 1 and job.attempt >= job.max_attempts


def split(job: Claimed, outcome: Outcome, failure: Failure) -> Outcome:
    """Return the outcome of a call of several items that raised, given the `outcome` that its first item would have alone.

    No item uses an attempt, so the backoff does not grow from one half to the next.
    """
    if isinstance(outcome, Again):
        return replace(outcome, cause=Cause.CALL_FAILED)
    return Again(failure, 0, cause=Cause.CALL_FAILED) if is_last_retry(job) else outcome


def slack_of(job: Claimed, outcome: Outcome) -> Micros:
    """Return `Completion.slack` for an item that shares the outcome of its call's first item, so that the call stays whole."""
    match outcome:
        case Again(failure):
            whole = failure.type == _RETRY
        case Released(keeps_position=keeps_position):
            whole = not keeps_position
        case _:
            whole = isinstance(outcome, Snoozed)
    group = group_in(job.context)
    return min(group.wait, SECOND) // 2 if whole and group is not None else 0


def estimated_cost(cost: int, size: int, burst: int) -> int:
    """Return what a call pays before it has collected its items: a full batch like its first item, up to the burst.

    >>> [estimated_cost(cost, 100, 1000) for cost in (4, 40, 4000)]
    [400, 1000, 4000]
    """
    return max(cost, min(cost * size, burst))


def is_reordered(before: Sequence[object], after: Sequence[object]) -> bool:
    """Return whether these are the same objects in another order.

    >>> is_reordered([1, 2], [2, 1]), is_reordered([1, 2], [2, 4]), is_reordered([1, 2], [])
    (True, False, False)
    """
    old, new = list(map(id, before)), list(map(id, after))
    return old != new and sorted(old) == sorted(new)


def shared_outcome(outcome: Outcome) -> Outcome:
    """Return the outcome of an item that has none of its own, given that of the call's first item."""
    return LEFT_OUT if isinstance(outcome, Succeeded | Cancelled) else outcome
