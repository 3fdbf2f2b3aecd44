"""Events that describe how an attempt ended, and their log lines."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable
from contextvars import ContextVar
from enum import StrEnum
from typing import Any, assert_never

from msgspec import Struct

from rota._utils.clock import SECOND, Micros
from rota._utils.durations import format_duration
from rota.codec.failures import reporting, task_traceback
from rota.model import (
    Again,
    Cancelled,
    Claimed,
    Completion,
    Failed,
    Failure,
    Lost,
    Outcome,
    Released,
    Snoozed,
    State,
    Succeeded,
)
from rota.model.jobs import EXPIRED

log = logging.getLogger("rota")


class EventKind(StrEnum):
    """The kinds of event. Each event is logged, with the fields of `Event`, after it is recorded in the store."""

    SUCCEEDED = "succeeded"
    FAILED = "failed"
    """The last attempt failed, or the error is not retried."""
    AGAIN = "again"
    """An attempt failed and a retry is scheduled."""
    SNOOZED = "snoozed"
    """The job snoozed, or was suspended in a step; see `reason`."""
    RELEASED = "released"
    """The job was released unfinished, without using an attempt; see `reason`."""
    CANCELLED = "cancelled"
    LOST = "lost"
    """The worker's lease expired, and the job was requeued, failed or cancelled."""


class Event(Struct, frozen=True):
    """The outcome of one attempt. Its `str` is a human-readable line."""

    kind: EventKind
    id: str
    task: str
    queue: str
    attempt: int
    max_attempts: int
    took: Micros = 0
    wait: Micros | None = None
    """Microseconds until the job is due again, or `None`."""
    reason: str | None = None

    def __str__(self) -> str:
        match self.kind:
            case EventKind.SUCCEEDED:
                return f"ran {self.task}"
            case EventKind.FAILED | EventKind.AGAIN:
                return f"failed {self.task} on attempt {self.attempt}: {self.reason}"
            case EventKind.SNOOZED if self.reason is not None:
                duration = f" for {format_duration(self.wait / SECOND)}" if self.wait else ""
                return f"suspended {self.task}{duration}: {self.reason}"
            case EventKind.SNOOZED:
                return f"snoozed {self.task} for {format_duration((self.wait or 0) / SECOND)}"
            case EventKind.RELEASED:
                return f"released {self.task}: {self.reason}"
            case EventKind.CANCELLED if self.reason == EXPIRED:
                return f"cancelled {self.task}: it expired before it started"
            case EventKind.CANCELLED:
                return f"cancelled {self.task} on attempt {self.attempt}"
            case EventKind.LOST:
                return f"lost {self.task} on attempt {self.attempt}: {self.reason}"
            case _:
                assert_never(self.kind)


def ended(job: Claimed, end: Completion) -> Event:
    """Return the event for an attempt that ended."""
    kind, wait, reason = _kind_wait_and_reason(end.outcome)
    return Event(kind, job.id, job.task, job.queue, job.attempt, job.max_attempts, end.took, wait, reason)


def lost(job: Lost) -> Event:
    """Return the event for a job whose worker was lost."""
    result = "queued again" if job.state is State.QUEUED else f"now {job.state}"
    return Event(EventKind.LOST, job.id, job.task, job.queue, job.attempt, 0, reason=f"worker {job.who} was lost; {result}")


logged_job: ContextVar[Claimed | None] = ContextVar("rota_logged_job", default=None)
"""The job whose outcome is being logged, for a handler that enqueues."""


def log_event(events: Iterable[Event]) -> None:
    """Log each event: routine outcomes at INFO, and those that may need attention at WARNING or ERROR."""
    for event in events:
        if log.isEnabledFor(level := _level(event)):
            _handle(_record(level, event))


def is_logged(event: Event) -> bool:
    return log.isEnabledFor(_level(event))


def _level(event: Event) -> int:
    # A release with a delay may need attention: the task's code is missing, or no thread could be started.
    return logging.WARNING if event.kind is EventKind.RELEASED and event.wait else _LEVELS[event.kind]


def _record(level: int, event: Event, exc_info: Any = None) -> logging.LogRecord:
    """Build the event's log record. This is cheaper than `Logger.log`, which searches the stack for its caller."""
    record = log.makeRecord(log.name, level, __file__, 0, "%s", (event,), exc_info, "log_event")
    record.rota = event
    return record


def _handle(record: logging.LogRecord) -> None:
    """Log a record. The error of a filter or a handler goes to stderr like a formatter's, so that the job's hooks still run."""
    try:
        log.handle(record)
    except Exception:  # noqa: BLE001
        logging.Handler().handleError(record)


def log_failed_attempt(
    event: Event, failure: Failure, error: BaseException | None, masked: Callable[[BaseException], BaseException]
) -> None:
    """Log the event of a failed attempt, with its `masked` exception as `exc_info` and its stored traceback as `exc_text`.

    Formatters print `exc_text` if it is set. That text is bounded in size, and does not run the exception's own code again.
    """
    requested = event.kind is EventKind.AGAIN and failure.type == "rota.signals.Retry"
    shown = bool(failure.trace) and not requested
    exc_info = None
    if shown and error is not None:
        logged = masked(error)
        exc_info = (type(error), logged, task_traceback(logged))
    record = _record(_level(event), event, exc_info)
    record.error_type = failure.type
    record.exc_text = failure.trace if shown else None
    with reporting():  # a handler may inspect the exception
        _handle(record)


def log_ignored_outcome(job: Claimed, outcome: Outcome) -> None:
    """Log a failure or snooze that is ignored because the task had already completed its job in a transaction."""
    match outcome:
        case Failed(failure) | Again(failure):
            message = "%s failed after it had completed job %s in a committed transaction; the job stays succeeded: %s\n%s"
            log.error(message, job.task, job.id, failure.reason, failure.trace)
        case Snoozed():
            log.warning("%s raised Snooze after it had completed job %s; the job stays succeeded", job.task, job.id)
        case Succeeded() | Released() | Cancelled():
            pass
        case _:
            assert_never(outcome)


_LEVELS = {
    EventKind.SUCCEEDED: logging.INFO,
    EventKind.SNOOZED: logging.INFO,
    EventKind.RELEASED: logging.INFO,
    EventKind.CANCELLED: logging.INFO,
    EventKind.AGAIN: logging.WARNING,
    EventKind.LOST: logging.WARNING,
    EventKind.FAILED: logging.ERROR,
}


def _kind_wait_and_reason(outcome: Outcome) -> tuple[EventKind, Micros | None, str | None]:
    match outcome:
        case Succeeded():
            return EventKind.SUCCEEDED, None, None
        case Failed(failure):
            return EventKind.FAILED, None, failure.reason
        case Again(failure, wait):
            return EventKind.AGAIN, wait, failure.reason
        case Snoozed(wait, parked, why):
            return EventKind.SNOOZED, None if parked else wait, why
        case Released(reason, wait):
            return EventKind.RELEASED, wait, reason
        case Cancelled(reason):
            return EventKind.CANCELLED, None, reason
        case _:
            assert_never(outcome)
