"""Finds stalled workers from their jobs in the store, so that a hung worker need not report anything."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Sequence

from rota._utils.clock import Micros
from rota.admin.calls import running_jobs
from rota.admin.counts import unfinished_counts
from rota.admin.crashes import is_alone
from rota.model import Count, Filter, State, WorkerRow
from rota.rules.health import since_resume
from rota.rules.pauses import is_paused
from rota.rules.stalls import STALLED_AFTER, Stall, overdue_counts, suspects
from rota.stores.base import Store
from rota.stores.fallback import extended
from rota.stores.previews import previews
from rota.stores.shared.resumes import resume_times

_CONFIRM_AFTER = 0.5
"""Seconds between the two readings that must both show a stall."""


def stalled_workers(store: Store, counts: Sequence[Count], workers: Sequence[WorkerRow], now: Micros) -> list[Stall]:
    """Return the workers that have claimed nothing for a minute, despite free slots and due jobs that they could run.

    Reads nothing unless a job has been due for that long. A stall is confirmed by a second reading, because a job that was
    just requeued, committed or freed by its limit keeps an earlier due time.
    """
    if not (first := _read(store, counts, workers, now)):
        return []
    time.sleep(_CONFIRM_AFTER)
    ids = {stall.worker.id for stall in first}
    return _read(store, unfinished_counts(store, now), [worker for worker in store.workers() if worker.id in ids], now)


def _read(store: Store, counts: Sequence[Count], workers: Sequence[WorkerRow], now: Micros) -> list[Stall]:
    """Narrow down the workers, with the cheapest reads first."""
    if not suspects(overdue := overdue_counts(counts, now), workers, {}, now):
        return []
    running = Counter[str]()
    for row in store.unfinished():
        if row.worker is not None:
            running[row.worker] += row.jobs
    slots = running_jobs(store).slots(running) if any(jobs > 1 for jobs in running.values()) else running
    if not suspects(overdue, workers, slots, now):
        return []
    found = suspects(_claimable(store, overdue, now), workers, slots, now)
    found = [stall for stall in found if not _is_at_work(store, stall.worker.id, running[stall.worker.id], now)]
    finishing = {row.worker for row in store.flow(STALLED_AFTER, now)} if found else set()
    return [stall for stall in found if stall.worker.id not in finishing]


def _claimable(store: Store, overdue: Sequence[Count], now: Micros) -> list[Count]:
    """Leave out jobs that are paused or were just resumed, and jobs that an open transaction has locked."""
    paused = store.paused(now).queues
    counts = overdue_counts(since_resume(overdue, resume_times(store, store.pauses(), now)), now)
    locked = extended(store).locked_jobs()
    return [
        count
        for count in counts
        if not is_paused(count, paused)
        and not any((job.queue, job.task) == (count.queue, count.task) and job.due <= count.oldest for job in locked)
    ]


def _is_at_work(store: Store, worker: str, running: int, now: Micros) -> bool:
    """Return whether the worker has claimed recently, or claims nothing because a job must run alone."""
    jobs = previews(store).find(Filter((State.RUNNING,), worker=worker), running) if running else []
    return any(now - (job.claimed_at or 0) < STALLED_AFTER for job in jobs) or any(is_alone(store, job) for job in jobs)
