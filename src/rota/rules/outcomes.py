"""The outcome of an attempt, decided from how it ended and how many attempts are left."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import assert_never

from msgspec import Struct

from rota._utils.clock import SECOND, Micros
from rota.model import Again, Cancelled, Claimed, Cooldown, Failed, Failure, Outcome, Released, Snoozed, State, Succeeded
from rota.model.control import Abandon, Discard, Retry, Snooze, Suspend
from rota.rules.limits import Declared, cooldown_limits
from rota.rules.retry import DEFAULT, BadWait, RetryPolicy
from rota.rules.suggestions import did_you_mean

UNKNOWN_TASK_REMEDY = (
    "deploy its code and have the worker import its module, give a moved function its old name with name=, or delete the job"
)
MAX_UNKNOWN_RELEASES = 12
_LONGEST_WAIT = 900 * SECOND


class Raised(Struct, frozen=True):
    """The task function raised, its arguments could not be decoded, or it timed out."""

    error: BaseException
    failure: Failure
    final: bool = False
    """Whether every further attempt would end in the same way."""


class Stopped(Struct, frozen=True):
    """The task function stopped because the job was cancelled."""


class Interrupted(Struct, frozen=True):
    """The worker had to release the job before it finished."""

    reason: str
    started: bool = True
    """Whether the task function was called. If not, the job keeps its position in the queue."""
    keeps_position: bool = False
    """Whether the job keeps that position although it has started."""


End = Raised | Stopped | Interrupted
"""How an attempt ended."""


def decide(end: End, job: Claimed, policy: RetryPolicy, draw: float, limits: Sequence[Declared] = ()) -> Outcome:
    """Return the outcome of an attempt whose task function did not return.

    `draw` is a random number in [0, 1), for policies with jitter. `limits` are the task's limits.
    """
    match end:
        case Stopped():
            return Cancelled()
        case Interrupted(reason, started, keeps_position):
            return Released(reason, keeps_position=keeps_position or not started)
        case Raised(_, failure, True):
            return Failed(failure)
        case Raised(Snooze() as snooze, _) if snooze._limit:
            return Snoozed(snooze.wait, cooldown=Cooldown(cooldown_limits(snooze._limit, limits), snooze.wait))
        case Raised(Snooze() as snooze, _):
            return Snoozed(snooze.wait)
        case Raised(Suspend() as suspend, _):
            return Snoozed(suspend.wait, suspend.parked, str(suspend), suspend.listens)
        case Raised(Discard() as discard, failure):
            return Cancelled(failure.reason, discard._cause)
        case Raised(Abandon() as abandon, failure):
            return Failed(failure, cause=abandon._cause)
        case Raised(Retry() as retry, failure) if retry.limit:
            return _with_cooldown(retry, requested_wait(retry, job.attempt, policy, draw), failure, job, limits)
        case Raised(_, failure) if job.attempt >= job.max_attempts:
            return Failed(failure)
        case Raised(Retry() as retry, failure):
            return Again(failure, requested_wait(retry, job.attempt, policy, draw))
        case Raised(error, failure):
            return _by_policy(error, failure, job, policy, draw)
        case _:
            assert_never(end)


def unknown_task_outcome(job: Claimed, known: Iterable[str] = (), remedy: str = "") -> Outcome:
    """Return the outcome for a job whose task the worker does not know: release it with backoff, and eventually fail it.

    Workers of several releases or programs may share a queue, so another worker may know the task, or this one may after its
    next deploy.
    """
    reason = unknown_task_reason(job.task, known, remedy)
    wait = unknown_task_backoff(job.unknown_releases)
    if wait is None:
        return Failed(Failure("UnknownTask", reason))
    return Released(reason, wait, job.unknown_releases + 1)


def unknown_task_reason(task: str, known: Iterable[str] = (), remedy: str = "") -> str:
    """Return the reason for a job whose task is not registered. The wording is documented, and users alert on it."""
    return f"no performer is named {task}{did_you_mean(task, known)}" + (f" ({remedy})" if remedy else "")


def is_retained(outcome: Outcome, kept: frozenset[State]) -> bool:
    """Return whether a job with this outcome stays in the store."""
    match outcome:
        case Succeeded():
            return State.SUCCEEDED in kept
        case Failed():
            return State.FAILED in kept
        case Cancelled():
            return State.CANCELLED in kept
        case Again() | Snoozed() | Released():
            return True
        case _:
            assert_never(outcome)


def requested_wait(retry: Retry, attempt: int, policy: RetryPolicy, draw: float) -> Micros:
    """Return the delay after a `Retry`: its own, or else the policy's, or else the default one."""
    if retry.wait is not None:
        return retry.wait
    try:
        wait = policy.wait(attempt, retry, draw)
    except BadWait as bad:
        wait = bad.fallback
    if wait is None:
        return DEFAULT.wait(attempt, retry, draw) or 0
    return wait


def unmatched_limit(requested: bool | str, task: str, limits: Sequence[Declared]) -> str:
    """Return the message for a `limit=` that selects none of the task's limits."""
    if not limits:
        return f"limit={requested!r} matches no limit: declare a rate or a concurrency limit on {task}"
    available = ", ".join(repr(limit.name) for limit in limits)
    return f"limit={requested!r} matches no limit: the limits of {task} are {available}"


def _with_cooldown(retry: Retry, wait: Micros, failure: Failure, job: Claimed, limits: Sequence[Declared]) -> Outcome:
    """Return a retry, or the final failure, with a cooldown for the selected limits. The message reports a missing limit."""
    names = cooldown_limits(retry.limit, limits)
    if not names:
        message = f"{failure.message} ({unmatched_limit(retry.limit, job.task, limits)})"
        failure = Failure(failure.type, message, failure.trace)
    cooldown = Cooldown(names, wait) if names else None
    if job.attempt >= job.max_attempts:
        return Failed(failure, cooldown)
    return Again(failure, wait, cooldown)


def _by_policy(error: BaseException, failure: Failure, job: Claimed, policy: RetryPolicy, draw: float) -> Outcome:
    try:
        wait = policy.wait(job.attempt, error, draw)
    except BadWait as bad:
        # A faulty policy must not cost the job its retries: use the default delay, and say so in the reason.
        wait = bad.fallback
        failure = Failure(failure.type, f"{failure.message} ({bad})", failure.trace)
    return Failed(failure) if wait is None else Again(failure, wait)


def unknown_task_backoff(releases: int) -> Micros | None:
    """Return the delay after `releases` consecutive releases of a job with an unknown task, or `None` to give up.

    The delay starts at one second and doubles up to 15 minutes, for about 45 minutes in total.

    >>> unknown_task_backoff(0), unknown_task_backoff(11), unknown_task_backoff(12)
    (1000000, 900000000, None)
    """
    if releases >= MAX_UNKNOWN_RELEASES:
        return None
    return min(SECOND << releases, _LONGEST_WAIT)
