"""Statistics and health checks, for any store."""

from __future__ import annotations

from collections.abc import Collection, Container, Sequence

from msgspec import Struct
from msgspec.structs import replace

from rota._utils.clock import Micros
from rota.admin.counts import all_counts, unfinished_counts
from rota.admin.schedules import stored_samples
from rota.admin.stalls import stalled_workers
from rota.model import Count, Filter, State, StoreWarning, WorkerRow
from rota.rules.health import Problem, ProblemKind, due_counts, expired_workers, problems, since_resume
from rota.stores.base import Store
from rota.stores.fallback import extended
from rota.stores.shared.resumes import resume_times

_MAX_DUE = 20
"""The most stored schedules that are examined for being overdue."""
_MAX_COUNTED = 500
"""The most running jobs that are counted for each worker whose lease has expired."""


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
    health = store.vitals()
    states = dict.fromkeys(State, 0)
    for count in counts:
        states[count.state] += count.jobs
    current = health.now if now is None else now
    resumed = resume_times(store, store.pauses(), current)
    waiting = [count.oldest for count in since_resume(due_counts(counts, current), resumed)]
    oldest = max(0, current - min(waiting)) if waiting else None
    return Stats(states, counts, oldest, store.workers(), health.facts)


def check(
    store: Store,
    max_wait: Micros | None,
    now: Micros | None,
    max_pause: Micros | None = None,
    declared: Collection[tuple[str, str]] = (),
    ignore: Container[str] = (),
    counts: Sequence[Count] | None = None,
) -> list[Problem]:
    """Return the problems that `rota.rules.health` finds. A `max_wait` or `max_pause` of `None` disables that check.

    Reads no finished job. Pass the result of `unfinished_counts` as `counts` to avoid reading it again.
    """
    health = store.vitals()
    if StoreWarning.DISK_FULL not in ignore and (full := extended(store).full_disk()):
        health = replace(health, warnings=[full, *health.warnings], names={**health.names, full: StoreWarning.DISK_FULL})
    current = health.now if now is None else now
    workers = store.workers()
    running = {
        worker.id: len(store.find(Filter((State.RUNNING,), worker=worker.claims_as), _MAX_COUNTED))
        for worker in expired_workers(workers, current)
    }
    counts = unfinished_counts(store, current) if counts is None else counts
    pauses, lock = store.pauses(), extended(store).sealed()
    if max_wait is not None:
        counts = since_resume(counts, resume_times(store, pauses, current))
    _, schedules = store.schedules(now)
    locked: dict[tuple[str, str], list[Micros]] = {}
    late = max_wait is not None and any(current - count.oldest > max_wait for count in due_counts(counts, current))
    if late:
        for job in extended(store).locked_jobs():
            locked.setdefault((job.queue, job.task), []).append(job.due)
    found = problems(
        counts,
        workers,
        running,
        health.warnings,
        max_wait,
        current,
        pauses,
        max_pause,
        lock,
        schedules,
        declared,
        health.names,
        locked=locked,
        stored=[]
        if ProblemKind.SCHEDULE in ignore
        else [*extended(store).due_schedules(_MAX_DUE, 0, now).due, *stored_samples(store)],
        stalls=[] if lock is not None or ProblemKind.STALLED in ignore else stalled_workers(store, counts, workers, current),
    )
    return [problem for problem in found if problem.name not in ignore]
