"""Decisions about batches: how many items a call takes, and what its end means for each."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros
from rota.model import Again, AttemptRow, Cancelled, Cause, Claimed, Failure, Outcome, Released, Snoozed, Succeeded
from rota.model.batches import group_in
from rota.model.control import Retry
from rota.rules.legacy_causes import cause_of

MAX_SIZE = 10_000
"""The most items in a call. An enqueue counts that many, and one request stores their outcomes."""

LEFT_OUT = Released("its batch ran without it", keeps_position=True)


_RETRY = "rota.signals.Retry"
"""The error type in the record of an item's attempt that ended with `Retry`, or with a subclass of it."""
_SPLIT = "its call failed, so it gets its last attempt alone: "


def call_size(size: int, failures: int, last: bool) -> int:
    """Return the most items in a call. Each failure halves it, and after any failure the last attempt runs alone.

    >>> [call_size(100, failures, failures == 4) for failures in range(5)], call_size(100, 0, True)
    ([100, 50, 25, 13, 1], 100)
    """
    return 1 if failures and last else -(-size >> failures)


def failures_of(job: Claimed, attempts: Sequence[AttemptRow]) -> int:
    """Return how often an item has failed since it was enqueued or retried by hand, from the records of its attempts.

    A `Retry` uses an attempt, but is no failure. A last attempt that failed in a shared call is one, but was given back.
    """
    failures = left = job.attempt - 1
    for each in reversed(attempts):
        if not left:
            break
        failure = each.failure or Failure("", "")
        if each.outcome in ("again", "lost"):
            left -= 1
            failures -= failure.type == _RETRY
        elif each.outcome == "released":
            failures += cause_of(each) in (Cause.CALL_FAILED, Cause.UNSTARTED)
    return failures


def item_failure(error: BaseException, failure: Failure) -> Failure:
    """Return the failure to store for an item, whose type shows whether the error is a `Retry`."""
    return replace(failure, type=_RETRY) if isinstance(error, Retry) else failure


def is_last_retry(job: Claimed) -> bool:
    """Return whether this is the last of several attempts. An item must not lose that for the fault of another."""
    return job.attempt > 1 and job.attempt >= job.max_attempts


def split(failure: Failure) -> Released:
    """Return the outcome of the items of a call that failed at their last attempt."""
    return Released(_SPLIT + failure.reason, cause=Cause.CALL_FAILED)


def slack_of(job: Claimed, outcome: Outcome) -> Micros:
    """Return `Completion.slack` for an item that shares the outcome of its call's first item, so that the call stays whole."""
    match outcome:
        case Again(failure):
            whole = failure.type == _RETRY
        case Released(keeps_position=keeps_position, cause=cause):
            whole = not keeps_position and cause is None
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
