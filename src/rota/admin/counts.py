"""Job counts whose cost does not grow with the number of finished jobs, for any store."""

from __future__ import annotations

from typing import cast

from msgspec.structs import replace

from rota._utils.clock import Micros
from rota.model import FINAL, Count, State, Unfinished
from rota.model.queries import UnfinishedCount
from rota.stores.base import Feature, Store, supports
from rota.stores.base.outcomes import outcome_store
from rota.stores.base.queries import JobCounter


def unfinished_counts(store: Store, now: Micros | None = None) -> list[UnfinishedCount]:
    """Count unfinished jobs by queue, task and state, with the oldest due time and the number of overdue scheduled jobs.

    A waiting job counts as overdue once a worker would release or cancel it. On a store without `Feature.FAST_COUNTS` all jobs
    are counted, and `overdue` is at most 1: only the oldest is known.

    >>> from rota import Rota
    >>> with Rota("memory://") as app:
    ...     job = app.send("shop.greet", "Ada")
    ...     [(count.task, count.state.value, count.jobs) for count in unfinished_counts(app.store)]
    [('shop.greet', 'queued', 1)]
    """
    unsettled = {(each.queue, each.task, each.state): each for each in _unsettled(store, now)}
    return [
        count
        if (more := unsettled.get((count.queue, count.task, count.state))) is None
        else replace(count, oldest=min(count.oldest, more.oldest), overdue=min(count.jobs, count.overdue + more.jobs))
        for count in _stored_counts(store, now)
    ]


def unfinished_by_queue(store: Store, now: Micros | None = None) -> list[Unfinished]:
    """Return `Store.unfinished`, in which a waiting job is due once a worker would release or cancel it."""
    since: dict[tuple[str, State], Micros] = {}
    for count in _unsettled(store, now):
        since[count.queue, count.state] = min(count.oldest, since.get((count.queue, count.state), count.oldest))
    return [replace(row, oldest=min(row.oldest, since.get((row.queue, row.state), row.oldest))) for row in store.unfinished()]


def _unsettled(store: Store, now: Micros | None) -> list[Count]:
    return [] if (outcomes := outcome_store(store)) is None else outcomes.unsettled_counts(now)


def _stored_counts(store: Store, now: Micros | None) -> list[UnfinishedCount]:
    if supports(store, Feature.FAST_COUNTS):
        return cast("JobCounter", store).unfinished_counts(now)
    current = store.vitals().now if now is None else now
    return [
        UnfinishedCount(
            each.queue,
            each.task,
            each.state,
            each.jobs,
            each.oldest,
            int(each.state is State.SCHEDULED and each.oldest <= current),
        )
        for each in store.counts()
        if each.state not in FINAL
    ]


def finished_counts(store: Store) -> list[Count]:
    """Count finished jobs by queue, task and state. The numbers are exact; `oldest` is approximate."""
    if supports(store, Feature.FAST_COUNTS):
        return cast("JobCounter", store).finished_counts()
    return [count for count in store.counts() if count.state in FINAL]


def all_counts(store: Store) -> list[Count]:
    """Count all jobs by queue, task and state.

    Finished jobs are counted first, so a job that finishes between the two reads is left out rather than counted twice.
    """
    if not supports(store, Feature.FAST_COUNTS):
        return store.counts()
    finished = finished_counts(store)
    return [Count(each.queue, each.task, each.state, each.jobs, each.oldest) for each in unfinished_counts(store)] + finished
