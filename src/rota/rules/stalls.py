"""Which workers are stalled: they hold a lease and have free slots, yet leave due jobs unclaimed."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from msgspec import Struct

from rota._utils.clock import SECOND, Micros
from rota.model import Count, State, WorkerRow

STALLED_AFTER: Micros = 60 * SECOND
"""How long a worker may go without a claim while jobs wait for it."""


class Stall(Struct, frozen=True):
    """A worker with free slots, and the overdue jobs that it could run."""

    worker: WorkerRow
    free_slots: int
    waiting: Sequence[Count]


def overdue_counts(counts: Sequence[Count], now: Micros) -> list[Count]:
    """Return the counts whose oldest job has been due for a minute. Scheduled ones count, since workers promote them."""
    return [count for count in counts if count.state in (State.QUEUED, State.SCHEDULED) and now - count.oldest >= STALLED_AFTER]


def suspects(overdue: Sequence[Count], workers: Sequence[WorkerRow], running: Mapping[str, int], now: Micros) -> list[Stall]:
    """Return the workers that are stalled unless they claimed in the last minute. `running` counts jobs by worker id."""
    found = []
    for worker in workers:
        free = worker.concurrency - running.get(worker.id, 0)
        if free > 0 and worker.lease_until > now and now - worker.started_at >= STALLED_AFTER:
            tasks = set(worker.tasks)
            if waiting := [count for count in overdue if count.task in tasks and worker.serves(count.queue)]:
                found.append(Stall(worker, free, waiting))
    return found
