"""`AttemptError`: the exception of a failed attempt, kept until the log and the hooks have had it."""

from __future__ import annotations

from msgspec import Struct

from rota._utils.exceptions import clear_frames
from rota.codec.remote_errors import RemoteError, rebuild_error
from rota.model import (
    Failure,
)
from rota.rules.outcomes import Raised
from rota.tasks.events import Event, log_event, log_failed_attempt


class AttemptError(Struct, frozen=True):
    raised: Raised | None = None
    """The failure, if it was raised in this process."""
    caught: BaseException | None = None
    """What the task raised, if `raised` holds that exception or a part of it."""
    remote: RemoteError | None = None
    """The exception that the task raised in its isolated process."""
    is_shared: bool = False
    """Whether it ended with the outcome of another item's call. Only that item's log line has the traceback."""

    def exception_for(self, failure: Failure) -> BaseException | None:
        """Return the exception behind this failure, if it was raised in this process and kept."""
        return self.raised.error if self.raised is not None and self.raised.failure.type == failure.type else None

    def log(self, event: Event, failure: Failure) -> None:
        if self.is_shared:
            log_event([event])
        else:
            log_failed_attempt(
                event, failure, self.exception_for(failure) if self.remote is None else rebuild_error(self.remote)
            )

    def freed(self) -> AttemptError:
        """Free the variables of the task that raised, and return what is left."""
        if self.caught is not None:
            clear_frames(self.caught)
        return AttemptError(remote=self.remote, is_shared=self.is_shared)


NO_ERROR = AttemptError()
