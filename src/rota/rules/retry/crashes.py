"""Decisions about jobs that keep being lost with their worker: how far they are kept apart, and which is to blame."""

from __future__ import annotations

from collections.abc import Sequence

from rota.model import AttemptRow, Cause, Claimed, JobRow
from rota.model.legacy_causes import cause_of

SUSPECT_AFTER = 2
"""The number of lost attempts that make a job a suspect. One loss is usually a deploy or a machine."""
ALONE_AFTER = 4
"""The number of losses from which a worker begins with one such job, and runs it alone."""
SPARED_UNTIL = 8
"""The number of losses from which every loss uses an attempt, so that a culprit ends even if it is never alone."""
_SPARED = (Cause.CALL_FAILED, Cause.UNSTARTED, Cause.LOST_TOGETHER)


def losses_of(job: Claimed) -> int:
    """Return how often the job was lost."""
    return total_losses(job.losses, job.spared or 0)


def total_losses(counted: int, spared: int) -> int:
    """Return a job's losses, given those that used an attempt. What it was spared adds to them once it is a suspect."""
    return counted + spared if counted >= SUSPECT_AFTER else counted


def recorded_losses(job: JobRow, attempts: Sequence[AttemptRow]) -> int:
    """Return the losses of a running job, from the records of its attempts."""
    left, counted, spared = job.attempt - 1, 0, 0
    for each in reversed(attempts):
        if not left:
            break
        if cause_of(each) in _SPARED:
            spared += 1
        elif each.outcome in ("again", "lost"):
            left -= 1
            counted += each.outcome == "lost"
    return total_losses(counted, spared)


def may_be_spared(losses: int) -> bool:
    """Return whether a further loss uses no attempt if the worker has other jobs. `rescue.lua` repeats this."""
    return SUSPECT_AFTER <= losses < SPARED_UNTIL


def runs_alone(job: Claimed, survivors: int) -> bool:
    """Return whether this attempt needs a worker to itself: any other job could kill it, or would share the blame.

    `survivors` is how many jobs with at least as many losses have ended on this worker.
    """
    losses = losses_of(job)
    if job.spared is None:
        return losses >= (SUSPECT_AFTER if job.attempt >= job.max_attempts else ALONE_AFTER)
    return losses >= (SPARED_UNTIL if survivors else ALONE_AFTER)


def max_suspects(losses: int, slots: int, survivors: int) -> int:
    """Return how many suspects a worker may run at once, if one has this many losses.

    Each survivor adds one, so a group doubles in the time of a job. A crash leaves a new worker, which has no survivors.

    >>> [max_suspects(losses, slots, 0) for slots in (8, 500) for losses in (2, 3, 4)], max_suspects(4, 500, 7)
    ([4, 1, 1, 250, 31, 1], 8)
    """
    first = 1 if losses >= ALONE_AFTER else slots // (2 if losses <= SUSPECT_AFTER else 16)
    return max(1, first) + survivors


def has_blame(attempts: Sequence[AttemptRow]) -> bool:
    """Return whether a job's latest attempt was lost while the job was a suspect and its worker's only job."""
    last = next((each for each in reversed(attempts) if each.outcome != "released"), None)
    return last is not None and cause_of(last) == Cause.LOST_ALONE


def describe_crash(task: str, isolated: bool) -> str:
    """Return the evidence against a job that is to blame, and the remedy."""
    remedy = (
        "Its task is already isolated: check whether it exhausts the memory of the whole container or machine"
        if isolated
        else f"Declare {task} with isolated=True, so that a crash ends only its own process"
    )
    return f"several workers were lost with it, and the last had no other job. {remedy}"
