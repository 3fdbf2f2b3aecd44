"""Updates a worker's `Rotation`, which records whose turn is next among queues and fairness keys."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from rota.model import Claimed, Rotation
from rota.rules.limits.turns import turn_after

_MAX_BANDS = 10_000
"""The most pairs of queue and priority for which a rotation remembers the last fairness key."""


def advance(rotation: Rotation | None, claimed: Sequence[Claimed]) -> None:
    """Record that these jobs have had their turns, in this order."""
    if rotation is None:
        return
    if rotation.weights:
        rotation.queue_turn = turn_after(rotation.queue_turn, claimed, rotation.weights)
    if len(rotation.last_keys) > _MAX_BANDS:
        rotation.last_keys.clear()
    rotation.last_keys.update(((job.queue, job.priority), job.fair or "") for job in claimed)


def in_start_order(rotation: Rotation | None, claimed: Iterable[Claimed]) -> list[Claimed]:
    """Sort the jobs that the steps of one claim have taken. A later step may have taken jobs with a higher priority.

    With a rotation, jobs of equal priority keep the order of their turns.
    """
    if rotation is None:
        return sorted(claimed, key=lambda job: (-job.priority, job.due, job.id))
    return sorted(claimed, key=lambda job: -job.priority)
