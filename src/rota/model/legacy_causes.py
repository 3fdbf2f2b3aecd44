"""Reads causes from the messages of records that have none: those of releases up to 0.2.0.

No other module may act on the wording of a message.
"""

from __future__ import annotations

import re

from rota.model.jobs import AttemptRow, JobRow
from rota.model.outcomes import Cause
from rota.model.states import Fault, State

_DEPENDENCY = re.compile(r"dependency (\S+) (?:failed|was cancelled)")
_FAULTS = {"cannot store outcomes: ": Fault.CANNOT_STORE, "cannot prune finished jobs: ": Fault.CANNOT_PRUNE}


def cancelled_by(job: JobRow) -> str | None:
    """Return the id of the parent because of which a job was cancelled, whichever release did that."""
    if job.state is not State.CANCELLED:
        return None
    found = None if job.cancelled_by else _DEPENDENCY.match(job.reason or "")
    return job.cancelled_by if found is None else found[1]


def fault_in(trouble: str | None) -> Fault | None:
    """Return the fault that the `trouble` of a worker's row names."""
    return next((fault for prefix, fault in _FAULTS.items() if (trouble or "").startswith(prefix)), None)


def cause_of(attempt: AttemptRow) -> str | None:
    """Return the `Cause` of an attempt, whichever release recorded it."""
    if attempt.cause is not None or attempt.failure is None:
        return attempt.cause
    kind = attempt.failure.type.rpartition(".")[2]
    message = attempt.failure.message
    match attempt.outcome, kind:
        case ("lost", "WorkerLost") | ("failed", "Interrupted" | "ChildDied") if message.startswith("interrupted"):
            return Cause.INTERRUPTED
        case "lost", "WorkerLost" if message.endswith(", and it had no other job"):
            return Cause.LOST_ALONE
        case "released", "" if message == "its worker was lost before it started":
            return Cause.UNSTARTED
        case "released", "" if message.startswith("its call failed, so it gets its last attempt alone: "):
            return Cause.CALL_FAILED
        case "failed", "Abandon" if message.startswith("retried as another job, with other arguments or options: "):
            return Cause.SUPERSEDED
        case _:
            return None
