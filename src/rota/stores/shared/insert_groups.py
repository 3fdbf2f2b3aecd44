"""Lets the jobs that a worker's tasks enqueue at the same time share one commit."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from functools import partial

from rota._utils.clock import Micros
from rota._utils.own_threads import is_own_thread
from rota.model import Inserted, NewJob
from rota.stores.shared.chunks import BASIC_FIELDS, has_only
from rota.stores.shared.write_groups import WriteGroups

Insert = Callable[[Iterable[NewJob], Micros | None], list[Inserted]]

_is_independent = has_only(*BASIC_FIELDS, "context", "expires", "expires_at", "fair")
"""Whether a job's insert involves no other job. A key, a sequence or a parent could make its group wait for a lock."""


def insert_in_group(groups: WriteGroups[NewJob], insert: Insert, jobs: Iterable[NewJob], now: Micros | None) -> list[Inserted]:
    """Call `insert`. A single independent job shares that call with the jobs of Rota's other threads."""
    if is_own_thread() and now is None and isinstance(jobs, list) and len(jobs) == 1 and _is_independent(job := jobs[0]):
        size = len(job.args) + len(job.context or "")
        if groups.write(job.id, job, size, partial(_write, insert)):
            return [Inserted(job.id)]
    return insert(jobs, now)


def _write(insert: Insert, jobs: Mapping[str, NewJob]) -> Collection[str]:
    insert(list(jobs.values()), None)
    return jobs
