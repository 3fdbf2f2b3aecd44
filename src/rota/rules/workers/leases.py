"""Decides when a worker whose lease has expired counts as dead.

An expired lease may only mean that the store was unavailable. A worker is therefore dead once it has also stayed silent for a
grace period during which another process could write to the store. That period begins before the lease expires, so it delays a
rescue only after an outage, or if the rescuer has just started.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from rota._utils.clock import SECOND, Micros
from rota.model import WorkerRow

INLINE_NAME = "inline"
"""The name under which `run_one` and `drain` register."""
_STORE_TIMEOUT: Micros = 30 * SECOND
"""The longest that a call to a store is assumed to block. It covers the default timeouts of a call and of a new connection."""


def retry_interval(lease: Micros) -> Micros:
    """Return the time between tries of a failed heartbeat, and between looks at a worker that is overdue."""
    return min(lease // 10, SECOND)


def grace(worker: WorkerRow) -> Micros:
    """Return how long a healthy worker may need to send a heartbeat after an outage: a call times out, and it tries again.

    There is none for an inline run, which sends no heartbeats, or for a lease that was visibly ended early.
    """
    if worker.name == INLINE_NAME or worker.lease_until < worker.started_at + worker.lease:
        return 0
    return min(worker.lease // 2, _STORE_TIMEOUT) + min(worker.lease // 6, 2 * SECOND)


def overdue_since(
    workers: Sequence[WorkerRow], before: Mapping[str, Micros], looked_at: Micros, now: Micros
) -> dict[str, Micros]:
    """Return, by id, since when each worker with no more than its grace period left has been watched without a break.

    `before` is the result of the previous look, at `looked_at`. A long gap since then may have been an outage or a jump of the
    store's clock, and starts the period over.
    """
    return {
        worker.id: before.get(worker.id, now) if 0 <= now - looked_at <= worker.lease // 3 else now
        for worker in workers
        if worker.lease_until - grace(worker) <= now
    }


def in_grace(workers: Sequence[WorkerRow], since: Mapping[str, Micros], now: Micros) -> list[WorkerRow]:
    """Return the workers whose lease has expired, but that may still return. `since` is the result of `overdue_since`."""
    return [worker for worker in workers if worker.lease_until <= now < since[worker.id] + grace(worker)]


def next_look(workers: Sequence[WorkerRow], since: Mapping[str, Micros], now: Micros) -> Micros | None:
    """Return the time until the workers must be looked at again, or `None` if there are none."""

    def wait(worker: WorkerRow) -> Micros:
        interval = retry_interval(worker.lease)
        if worker.id not in since:
            return max(interval, worker.lease_until - grace(worker) - now)
        dead_in = max(worker.lease_until, since[worker.id] + grace(worker)) - now
        return dead_in if 0 < dead_in < interval else interval

    return min(map(wait, workers), default=None)
