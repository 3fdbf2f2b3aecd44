"""Statistics of a deployment's jobs and workers, for any store."""

from __future__ import annotations

from msgspec import Struct

from rota._utils.clock import Micros
from rota._utils.dataclass_view import like_dataclass
from rota.admin.counts import all_counts, due_counts, since_resume
from rota.model import Count, State, WorkerRow
from rota.stores.base import Store
from rota.stores.shared.resumes import resume_times


@like_dataclass
class Stats(Struct, frozen=True):
    """A summary of a deployment's jobs and workers."""

    states: dict[State, int]
    """The number of jobs in each state. Every state has an entry."""
    counts: list[Count]
    """The number of jobs by queue, task and state."""
    oldest_wait: Micros | None
    """How long the oldest due job has waited, in microseconds, or `None` if no job is due."""
    workers: list[WorkerRow]
    facts: dict[str, str | int | float]
    """The store's own details, such as its kind and size."""


def stats(store: Store, now: Micros | None) -> Stats:
    """Return current statistics. They come from several reads, so they are not a consistent snapshot."""
    counts = all_counts(store)
    health = store.health()
    states = dict.fromkeys(State, 0)
    for count in counts:
        states[count.state] += count.jobs
    current = health.now if now is None else now
    resumed = resume_times(store, store.pauses(), current)
    waiting = [count.oldest for count in since_resume(due_counts(counts, current), resumed)]
    oldest = max(0, current - min(waiting)) if waiting else None
    return Stats(states, counts, oldest, store.workers(), health.facts)
