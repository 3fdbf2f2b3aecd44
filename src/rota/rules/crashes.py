"""Decisions about jobs that keep being lost with their worker: how far they are kept apart, and which is to blame."""

from __future__ import annotations

from collections.abc import Sequence

from rota.model import AttemptRow, Cause, Claimed, JobRow
from rota.rules.legacy_causes import cause_of

SUSPECT_AFTER = 2
"""The number of lost attempts that make a job a suspect. One loss is usually a deploy or a machine."""
_ALONE_AFTER = 4


def losses_of(job: Claimed) -> int:
    """Return how many of the job's earlier attempts were lost. An older process resets the attempts, but not that count."""
    return min(job.losses, job.attempt - 1)


def recorded_losses(job: JobRow, attempts: Sequence[AttemptRow]) -> int:
    """Return the same for a running job, from the records of its attempts."""
    counted = [each.outcome for each in attempts if each.outcome in ("again", "lost")]
    return counted[::-1][: job.attempt - 1].count("lost")


def runs_alone(job: Claimed | JobRow, losses: int) -> bool:
    """Return whether this attempt needs a worker to itself: any other job could kill it, or would share the blame."""
    return losses >= (SUSPECT_AFTER if job.attempt >= job.max_attempts else _ALONE_AFTER)


def max_suspects(losses: int, slots: int) -> int:
    """Return how many suspects a worker may run at once, if one has lost this many attempts.

    >>> [max_suspects(losses, slots) for slots in (8, 500) for losses in (2, 3)]
    [4, 1, 250, 31]
    """
    return max(1, slots // (2 if losses <= SUSPECT_AFTER else 16))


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
