"""Decisions about batches: how many items a call takes, and what its end means for each."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence

from rota.model import Cancelled, JobRow, Outcome, Released, Succeeded
from rota.model.batches import group_in

MAX_SIZE = 10_000
"""The most items in a call. An enqueue counts that many, and one request stores their outcomes."""

LEFT_OUT = Released("its batch ran without it", keeps_position=True)


def call_size(size: int, attempt: int, max_attempts: int) -> int:
    """Return the most items in a call at this attempt. Each retry halves it, and the last runs alone.

    >>> [call_size(100, attempt, 5) for attempt in range(1, 6)], call_size(100, 1, 1)
    ([100, 50, 25, 13, 1], 100)
    """
    if attempt > 1 and attempt >= max_attempts:
        return 1
    return -(-size >> (attempt - 1))


def is_reordered(before: Sequence[object], after: Sequence[object]) -> bool:
    """Return whether these are the same objects in another order.

    >>> is_reordered([1, 2], [2, 1]), is_reordered([1, 2], [2, 4]), is_reordered([1, 2], [])
    (True, False, False)
    """
    old, new = list(map(id, before)), list(map(id, after))
    return old != new and sorted(old) == sorted(new)


def shared_outcome(outcome: Outcome) -> Outcome:
    """Return the outcome of an item that has none of its own, given that of the call's first item."""
    return LEFT_OUT if isinstance(outcome, Succeeded | Cancelled) else outcome


def slots_taken(running: Iterable[JobRow]) -> Counter[str | None]:
    """Return how many slots these running jobs take at least, by worker."""
    taken: Counter[str | None] = Counter()
    items: Counter[tuple[str | None, str, int]] = Counter()
    for job in running:
        if (group := group_in(job.context)) is None:
            taken[job.worker] += 1
        else:
            items[job.worker, group.id, call_size(group.size, max(1, job.attempt), job.max_attempts)] += 1
    for (worker, _, size), count in items.items():
        taken[worker] += -(-count // size)
    return taken
