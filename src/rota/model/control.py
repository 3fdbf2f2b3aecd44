"""Control-flow exceptions, which a task raises to retry, abandon or snooze its job."""

from __future__ import annotations

import sys
from collections.abc import Callable
from datetime import timedelta
from types import FrameType
from typing import Any

from rota._utils.celery_hints import hint_keywords
from rota._utils.clock import SECOND, Micros, to_time_left
from rota._utils.durations import format_duration
from rota._utils.text import safe_repr
from rota.errors import ConfigError
from rota.model.outcomes import Cause

DEFAULT_RETRY_REASON = "the task asked for another attempt"

observers: list[Callable[[Exception, FrameType], None]] = []
"""Called with each exception that is meant to end the running attempt, and the frame that has created it."""


def announce(error: Exception) -> Exception:
    """Pass a new exception to the `observers`, and return it."""
    frame = sys._getframe(1)
    while frame.f_code.co_name in ("__init__", "hinted") and frame.f_back is not None:
        frame = frame.f_back
    for observe in observers:
        observe(error, frame)
    return error


class JobControl(Exception):
    """Base class of the exceptions that a task raises to control what happens to its job."""

    def __init__(self, *args: object) -> None:
        super().__init__(*args)
        announce(self)

    def __reduce__(self) -> tuple[Any, ...]:
        # By default, a copy is made by calling the class with `args`, which has the message and not the parameters.
        return type(self).__new__, (type(self), *self.args), vars(self)


class Retry(JobControl):
    """Fail this attempt and retry `after` seconds (or a `timedelta`), overriding the retry policy.

    Without `after`, the delay is that of the task's policy, or of the default policy if the task's would not retry.
    The attempt counts. If it was the last one, the job fails with `reason`. Without a reason,
    `raise Retry() from error` records that error.

    `limit=True` also starts a cooldown: until the delay is over, no worker starts a job under this job's rate limits, or under
    any of its limits if it has no rate limit. `Snooze` does the same without using an attempt. Pass a
    limit's name to select only that limit. If a limit has a key, only jobs with this job's partition key wait.

    >>> raise Retry(after=30, reason="the partner is busy")
    Traceback (most recent call last):
    rota.model.control.Retry: the partner is busy
    """

    @hint_keywords("retry")
    def __init__(
        self,
        after: float | timedelta | str | None = None,
        reason: str = DEFAULT_RETRY_REASON,
        *,
        limit: bool | str = False,
    ) -> None:
        super().__init__(reason)
        self.wait: Micros | None = None if after is None else to_time_left(after, "after")
        self.limit = _checked_limit(limit)


class Abandon(JobControl):
    """Fail the job now with this reason, without using its remaining attempts.

    >>> raise Abandon("order 42 was refunded")
    Traceback (most recent call last):
    rota.model.control.Abandon: order 42 was refunded
    """

    _cause: Cause | None = None

    def __init__(self, reason: str) -> None:
        super().__init__(reason)


class Discard(Abandon):
    """End the job as cancelled with this reason. Only Rota's Celery runner raises it."""


class Snooze(JobControl):
    """Run the job again after `delay` seconds (or a `timedelta`), without using an attempt.

    The minimum delay is 0.1 seconds, so that a job that only snoozes cannot keep a worker busy.

    `limit` also starts a cooldown for the delay, as it does for `Retry`. Use it when an external service reports that you
    exceeded its limit. The health check reports jobs that stay throttled.

    >>> raise Snooze(60)
    Traceback (most recent call last):
    rota.model.control.Snooze: snoozed for 60 s
    """

    _limit: bool | str = False  # private, because a subclass may have a `limit` of its own

    def __init__(self, delay: float | timedelta | str, *, limit: bool | str = False) -> None:
        self._limit = _checked_limit(limit)
        self.wait: Micros = max(to_time_left(delay, "delay"), SECOND // 10)
        super().__init__(f"snoozed for {format_duration(self.wait / SECOND)}")


def _checked_limit(limit: object) -> bool | str:
    if not isinstance(limit, bool | str):
        raise ConfigError(f"limit={safe_repr(limit)}: pass True, or the name of one of the task's limits")
    return limit


class Suspend(BaseException):
    """Raised by a step that waits, to end the attempt until the job can continue. `except Exception` does not catch it."""

    def __init__(
        self, wait: Micros, reason: str, parked: bool = False, listens: bool = False, *, rolls_back: bool = False
    ) -> None:
        super().__init__(reason)
        self.wait = wait
        self.parked = parked
        self.listens = listens
        self.rolls_back = rolls_back
        """Whether the transactions that this exception unwinds must not commit."""


class Halt(BaseException):
    """Raised by a step to end an attempt that must stop, or that fails with `error`. `except Exception` does not catch it."""

    def __init__(self, reason: str, error: Exception | None = None) -> None:
        super().__init__(reason)
        self.error = error


class Continue(BaseException):
    """Raised by `continue_as_new`, to leave the task function. `except Exception` does not catch it."""


def is_continue(error: BaseException) -> bool:
    """Return whether the error is `Continue`, or a group that contains only those."""
    if isinstance(error, BaseExceptionGroup):
        return all(map(is_continue, error.exceptions))
    return isinstance(error, Continue)


def is_wait(error: BaseException) -> bool:
    """Return whether the error only suspends the job, so that the transactions which it leaves may commit."""
    if isinstance(error, BaseExceptionGroup):
        return all(map(is_wait, error.exceptions))
    return isinstance(error, Suspend) and not error.rolls_back


def find_job_control(error: BaseException) -> JobControl | Suspend | None:
    """Return the error if it is a control-flow exception, or the first member of a group that contains only those.

    `asyncio.TaskGroup` raises such groups.

    >>> find_job_control(ExceptionGroup("both", [Abandon("refunded"), Snooze(5)]))
    Abandon('refunded')
    >>> find_job_control(ExceptionGroup("both", [Abandon("refunded"), KeyError()]))
    """
    if isinstance(error, BaseExceptionGroup):
        found = [find_job_control(each) for each in error.exceptions]
        return None if None in found else found[0]
    return error if isinstance(error, JobControl | Suspend) else None
