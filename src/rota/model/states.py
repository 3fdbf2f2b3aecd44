"""Job states and the transitions between them, and the faults of a worker."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum


class State(StrEnum):
    """The state of a job."""

    SCHEDULED = "scheduled"
    """Not due yet."""
    QUEUED = "queued"
    """Due and ready to be claimed."""
    HELD = "held"
    """Due, but waiting for a concurrency or rate limit."""
    RUNNING = "running"
    """Claimed by a worker, under that worker's lease."""
    SUCCEEDED = "succeeded"
    FAILED = "failed"
    CANCELLED = "cancelled"

    @classmethod
    def _missing_(cls, value: object) -> State | None:
        """Accept a name in any case, and the spelling `canceled`."""
        name = value.strip().upper() if isinstance(value, str) else ""
        return cls.__members__.get("CANCELLED" if name == "CANCELED" else name)

    @property
    def final(self) -> bool:
        """Whether a job in this state is finished. Only a manual retry runs it again."""
        return self in FINAL


FINAL = frozenset({State.SUCCEEDED, State.FAILED, State.CANCELLED})

UNFINISHED = tuple(state for state in State if state not in FINAL)
"""The states of unfinished jobs, in display order."""


class Transition(StrEnum):
    """An event that changes a job's state."""

    PROMOTE = "promote"
    """The job became due."""
    HOLD = "hold"
    """A claim found one of the job's limits full."""
    FREE = "free"
    """The job's limit may have capacity again."""
    CLAIM = "claim"
    """A worker claimed the job."""
    SUCCEED = "succeed"
    FAIL = "fail"
    AGAIN = "again"
    """The attempt failed and a retry is due later."""
    RELEASE = "release"
    """The worker released the job. The attempt does not count."""
    SNOOZE = "snooze"
    """The task asked to run later. The attempt does not count."""
    LOSE = "lose"
    """The worker's lease expired. The attempt usually counts."""
    CANCEL = "cancel"
    RETRY = "retry"
    """A manual retry: the job is due now, with a full set of attempts."""
    DELETE = "delete"
    EDIT = "edit"
    """The job's priority, queue or due time was changed."""


WAITING = (State.SCHEDULED, State.QUEUED, State.HELD)
"""The states of unfinished jobs that no worker has."""


TRANSITIONS: Mapping[Transition, Mapping[State, frozenset[State]]] = {
    Transition.PROMOTE: {State.SCHEDULED: frozenset({State.QUEUED})},
    Transition.HOLD: {State.QUEUED: frozenset({State.HELD})},
    Transition.FREE: {State.HELD: frozenset({State.QUEUED})},
    Transition.CLAIM: {State.QUEUED: frozenset({State.RUNNING})},
    Transition.SUCCEED: {State.RUNNING: frozenset({State.SUCCEEDED})},
    Transition.FAIL: {State.RUNNING: frozenset({State.FAILED})},
    # A job with a pending cancellation request is cancelled instead of waiting again.
    Transition.AGAIN: {State.RUNNING: frozenset({State.SCHEDULED, State.QUEUED, State.CANCELLED})},
    Transition.RELEASE: {State.RUNNING: frozenset({State.SCHEDULED, State.QUEUED, State.CANCELLED})},
    Transition.SNOOZE: {State.RUNNING: frozenset({State.SCHEDULED, State.QUEUED, State.CANCELLED})},
    Transition.LOSE: {State.RUNNING: frozenset({State.QUEUED, State.FAILED, State.CANCELLED})},
    # Cancelling a running job only asks its worker to stop; the worker then reports the cancellation.
    Transition.CANCEL: {state: frozenset({State.CANCELLED}) for state in WAITING}
    | {State.RUNNING: frozenset({State.RUNNING, State.CANCELLED})},
    Transition.RETRY: {state: frozenset({State.QUEUED}) for state in State if state is not State.RUNNING},
    # A deleted job has no state, so the set is empty.
    Transition.DELETE: {state: frozenset() for state in State if state is not State.RUNNING},
    # A held job is requeued, so that its limits are checked again.
    Transition.EDIT: {state: frozenset({State.SCHEDULED, State.QUEUED}) for state in WAITING},
}
"""For each transition, the states it starts from and the states it can lead to. The state diagram in the docs is built from it.
"""


class WorkerRequest(StrEnum):
    """What an operator asks of a running worker. Later releases may add values."""

    QUIET = "quiet"
    RESUME = "resume"
    STOP = "stop"


class Fault(StrEnum):
    """What a running worker fails to do. Later releases may add values."""

    CANNOT_STORE = "cannot_store"
    """It cannot store the outcomes of its jobs."""
    CANNOT_PRUNE = "cannot_prune"
    """It cannot delete finished jobs."""
