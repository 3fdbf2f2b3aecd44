"""Keeps the exception of a failed attempt for the log and the hooks, logs the outcome, and then frees the exception."""

from __future__ import annotations

from contextvars import Context, copy_context
from typing import Protocol

from msgspec import Struct
from msgspec.structs import replace

from rota._utils.clock import Micros
from rota._utils.contexts import detached
from rota._utils.exceptions import clear_frames
from rota.codec.remote_errors import RemoteError, rebuild_error
from rota.execution.secrets import Secrets
from rota.model import Again, Claimed, Failed, Failure, Outcome
from rota.rules.outcomes import Raised
from rota.tasks.events import Event, is_logged, log_event, log_failed_attempt, logged_job


class AttemptError(Struct, frozen=True):
    raised: Raised | None = None
    """The failure, if it was raised in this process."""
    caught: BaseException | None = None
    """What the task raised, if `raised` holds that exception or a part of it."""
    remote: RemoteError | None = None
    """The exception that the task raised in its isolated process."""
    is_shared: bool = False
    """Whether the attempt ended with the outcome of another item's call. Only that item's log line has the traceback."""

    def exception_for(self, failure: Failure) -> BaseException | None:
        """Return the exception behind this failure, if it was raised in this process and kept."""
        if self.raised is None or self.raised.failure.type != failure.type:
            return None
        return self.raised.error

    def log(self, event: Event, failure: Failure, secrets: Secrets) -> None:
        if self.is_shared:
            log_event([event])
            return
        error = self.exception_for(failure) if self.remote is None else rebuild_error(self.remote)
        log_failed_attempt(event, secrets.failure(failure, for_store=False), error, secrets.error)

    def freed(self) -> AttemptError:
        """Free the variables of the task that raised, and return what is left."""
        if self.caught is not None:
            clear_frames(self.caught)
        return AttemptError(remote=self.remote, is_shared=self.is_shared)


NO_ERROR = AttemptError()


class StepTimeout(Struct, frozen=True):
    """The timeout of a sync step, which ends the whole attempt."""

    reason: str
    is_saved: bool
    """Whether the timeout is saved with the step. The job then goes on without using an attempt."""
    timeout: Micros


class ReportedAttempt(Protocol):
    """What an error report needs of `rota.execution.attempt.Attempt`."""

    job: Claimed
    error: AttemptError | None
    context: Context | None

    @property
    def secrets(self) -> Secrets: ...


def raised_by(attempt: ReportedAttempt) -> Raised | None:
    """Return the failure that `keep_error` has kept."""
    return None if attempt.error is None else attempt.error.raised


def keep_error(attempt: ReportedAttempt, raised: Raised) -> None:
    """Keep the attempt's first failure for the log and the hooks."""
    if raised_by(attempt) is None:
        attempt.error = replace(attempt.error or NO_ERROR, raised=raised)


def keep_remote_error(attempt: ReportedAttempt, remote: RemoteError | None) -> None:
    """Keep the exception that the attempt's isolated process has reported."""
    attempt.error = replace(attempt.error or NO_ERROR, remote=remote)


def keep_frames(attempt: ReportedAttempt, caught: BaseException) -> None:
    """Keep the local variables in this exception's traceback until `free_error`."""
    attempt.error = replace(attempt.error or NO_ERROR, caught=caught)


def keep_context(attempt: ReportedAttempt) -> None:
    """Save the task's context variables for the failure's log record. Call this from the task's own context."""
    attempt.context = detached()


def log_outcome(attempt: ReportedAttempt, event: Event, outcome: Outcome) -> None:
    """Log the event of a recorded outcome, without the job's secrets, and with the exception if the attempt failed."""
    if not is_logged(event):
        return
    if event.reason is not None:
        event = replace(event, reason=attempt.secrets.shown(event.reason))
    token = logged_job.set(attempt.job)
    try:
        if isinstance(outcome, Failed | Again):
            context = copy_context() if attempt.context is None else attempt.context.copy()
            context.run(logged_job.set, attempt.job)
            context.run((attempt.error or NO_ERROR).log, event, outcome.failure, attempt.secrets)
        else:
            log_event([event])
    finally:
        logged_job.reset(token)


def free_error(attempt: ReportedAttempt) -> None:
    """Free the variables of a task that raised. Call this when the log and the hooks have had the exception."""
    if attempt.error is not None:
        attempt.error = attempt.error.freed()
    attempt.context = None
