"""The messages between a worker and its isolated process. Each is pickled, and written to their pipe."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from msgspec import Struct

from rota._utils.clock import Micros
from rota.codec.remote_errors import RemoteError
from rota.execution.attempt_error import StepTimeout
from rota.execution.isolation.task_loader import TaskSource
from rota.execution.limits.rates import RateUse, Reservation
from rota.execution.logs.relay import LogSettings, RecordData
from rota.execution.secrets import Seen
from rota.execution.stacks import Stack
from rota.model import Claimed, Failure, Link, Outcome
from rota.rules.logs import LogMode


class Setting(Struct, frozen=True):
    """What a process needs to run the jobs of a task."""

    source: TaskSource
    worker: str
    log_settings: LogSettings
    log_mode: LogMode
    strict_steps: bool


class RunJob(Struct, frozen=True):
    """Run this job."""

    job: Claimed
    setting: Setting | None
    """`None` if it is the previous job's."""
    others: Sequence[Claimed]
    """The other items of the job's batch."""
    given: object
    """What the pool's `around_job` has yielded."""
    rate_use: RateUse
    """The job's start time and payments under rate limits. All processes of a machine share the `monotonic` clock."""


class Stop(Struct, frozen=True):
    """Begin no further step of the running job."""


class Interruption(Struct, frozen=True):
    """A stop signal follows. A signal that comes without this message is a service manager's, and stops nothing."""

    reason: str
    may_succeed: bool


class MayEnd(Struct, frozen=True):
    """The reply to `Ending`. A process whose job may not end gets no reply, and is killed."""


class Exit(Struct, frozen=True):
    """Run the exit handlers, and exit."""


Request = RunJob | Stop | Interruption | MayEnd | Exit
"""A message from the worker to the process."""


class Ready(Struct, frozen=True):
    """The process waits for its first job."""


class Logged(Struct, frozen=True):
    """A record for the worker's own log."""

    record: RecordData


class LoadFailed(Struct, frozen=True):
    """The task could not be imported. This is the job's last message."""

    failure: Failure


class Started(Struct, frozen=True):
    """The task is loaded, and its function is about to be called."""


class Relayed(Struct, frozen=True):
    """A value for the pool's `on_relay`."""

    value: object


class Ending(Struct, frozen=True):
    """The job waits for `MayEnd` before it commits or ends."""

    has_returned: bool


class Ended(Struct, frozen=True):
    """The job's outcome. This is its last message."""

    outcome: Outcome


class Progressed(Struct, frozen=True):
    progress: str


class UnitsSpent(Struct, frozen=True):
    by_limit: Mapping[str, int]


class UnitsPaid(Struct, frozen=True):
    by_limit: Mapping[str, int]


class StartReserved(Struct, frozen=True):
    reservation: Reservation


class StackSampled(Struct, frozen=True):
    stack: Stack


class LineLogged(Struct, frozen=True):
    """A line for the job's stored log."""

    at: Micros
    level: str
    logger: str
    text: str


class ValueSeen(Struct, frozen=True):
    """A value that may hold secrets. The worker masks them in the job's log, progress and errors."""

    value: Claimed | Seen


class Warned(Struct, frozen=True):
    message: str
    trace: str


class CompletionWritten(Struct, frozen=True):
    """The task has written these results, by job id, in its own transaction."""

    results: Mapping[str, str | None]


class CountedAsFirst(Struct, frozen=True):
    """The task has saved a new step, so the store counts this attempt as the job's first."""


class StepTimedOut(Struct, frozen=True):
    timeout: StepTimeout


class DidNotRun(Struct, frozen=True):
    """Neither the task function nor a hook was called."""


class LinksRead(Struct, frozen=True):
    """The links that the job's outcome relies on. `in_doubt` means that the store could not be asked for them."""

    links: Sequence[Link]
    in_doubt: bool


class QueueAwaited(Struct, frozen=True):
    """The task waits for a job in this queue."""

    queue: str


class ItemsEnded(Struct, frozen=True):
    """By job id, the outcomes that items of the batch have of their own."""

    outcomes: Mapping[str, Outcome]


class HooksCalled(Struct, frozen=True):
    """A hook has run before the task function."""


class SentryScopeExported(Struct, frozen=True):
    scope: bytes


class ErrorRaised(Struct, frozen=True):
    """The exception that ended the attempt, or `None` if it could not be described."""

    error: RemoteError | None


Change = (
    Progressed
    | UnitsSpent
    | UnitsPaid
    | StartReserved
    | StackSampled
    | LineLogged
    | ValueSeen
    | Warned
    | CompletionWritten
    | CountedAsFirst
    | StepTimedOut
    | DidNotRun
    | LinksRead
    | QueueAwaited
    | ItemsEnded
    | HooksCalled
    | SentryScopeExported
    | ErrorRaised
)
"""A change of the process's attempt, which the worker applies to its own."""

Report = Ready | Logged | LoadFailed | Started | Relayed | Ending | Ended | Change
"""A message from the process to the worker. It is sent with the id of its job, which is empty outside jobs."""
