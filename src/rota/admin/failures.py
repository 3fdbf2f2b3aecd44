"""Groups the most recently failed jobs, and those that wait for a retry, by task and error, for any store."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Iterable, Iterator
from functools import lru_cache
from itertools import islice

from msgspec import Struct

from rota._utils.clock import Micros
from rota.admin.search import Search, is_retrying
from rota.model import JobRow, State
from rota.model.queries import MAX_ERROR_LENGTH, FailedJob
from rota.rules.error_groups import group_id, masked
from rota.stores.base import Feature, Store, supports
from rota.stores.fallback import extended

MAX_FAILURES = 10_000
"""The most failed jobs that are read."""
MAX_GROUPS = 200

_BATCH = 500
_MAX_FAILURES_WITHOUT_SCAN = 500
"""The same on a store without `Feature.SCAN`, where each job costs a read of its attempts."""
_Key = tuple[str, str, str]
"""A task, an exception type and a masked message."""


class FailureGroup(Struct, frozen=True):
    """The jobs of one task that last raised one type of exception, with the same message but for its numbers and ids."""

    task: str
    error_type: str
    jobs: int
    last_at: Micros
    """When the sample failed. It is the group's most recent failure."""
    sample_id: str
    sample_error: str
    search: Search
    """Finds all failed jobs of this group, including those that failed too long ago to be counted."""
    retrying: int = 0
    """How many of `jobs` wait for a retry."""
    id: str = ""
    """Selects the group as `Search.error_group` or `--error-group`."""
    message: str = ""
    """The jobs' message. If their messages differ, it has `#` for each number and id."""


class Failures(Struct, frozen=True):
    """Failure groups, the largest first."""

    groups: list[FailureGroup]
    scanned: int
    """The number of failed jobs examined."""
    complete: bool
    """Whether every matching failure was counted and every group is listed."""


def failure_groups(
    store: Store, *, queue: str | None = None, task: str | None = None, since: Micros | None = None, retrying: bool = False
) -> Failures:
    """Group the 10,000 most recent failures by task, exception type and message. `since` leaves out earlier ones.

    With `retrying`, up to 10,000 jobs that wait for a retry are included.

    >>> from rota import Rota
    >>> with Rota("memory://") as app:
    ...     failure_groups(app.store)
    Failures(groups=[], scanned=0, complete=True)
    """
    Search(queue=queue, task=task, since=since)  # validates them
    return read_failures(store, read_retrying(store) if retrying else None).groups(queue=queue, task=task, since=since)


class FailingJobs(Struct, frozen=True):
    """The jobs whose last attempt failed. Each list has up to one more than `limit`, which shows that it is incomplete."""

    failed: list[FailedJob]
    retrying: list[FailedJob] | None
    limit: int

    def groups(
        self, *, queue: str | None = None, task: str | None = None, since: Micros | None = None, declared: Container[str] = ()
    ) -> Failures:
        """Group the jobs. If there are too many groups, those of `declared` tasks are kept."""
        failed, waiting = (
            [job for job in jobs if job.failed_at >= (since or 0)] for jobs in (self.failed, self.retrying or ())
        )
        read = failed[: self.limit] + waiting[: self.limit]
        retries = {job.id for job in waiting[: self.limit]}
        chosen = ((job, job.id in retries) for job in read if queue in (None, job.queue) and task in (None, job.task))
        both = self.retrying is not None
        groups = _grouped(chosen, Search(() if both else (State.FAILED,), queue, failing=both))
        kept = {group.id for group in sorted(groups, key=lambda group: group.task not in declared)[:MAX_GROUPS]}
        complete = len(read) == len(failed) + len(waiting) and len(groups) <= MAX_GROUPS
        return Failures([group for group in groups if group.id in kept], len(read), complete)


def groups_among(store: Store, rows: Iterable[JobRow]) -> list[FailureGroup]:
    """Group those of these jobs that have failed or wait for a retry, the largest group first."""

    def failing() -> Iterator[tuple[FailedJob, bool]]:
        rest = (row for row in rows if row.state is State.FAILED or row.reason is not None)
        while batch := list(islice(rest, _BATCH)):
            types = extended(store).error_types([row.id for row in batch])
            for row in batch:
                if (retries := is_retrying(store, row, types.get(row.id))) or row.state is State.FAILED:
                    error = (row.reason or "")[:MAX_ERROR_LENGTH]
                    yield FailedJob(row.id, row.task, row.queue, row.finished_at or 0, types.get(row.id, ""), error), retries

    return _grouped(failing(), Search(failing=True))


def _grouped(jobs: Iterable[tuple[FailedJob, bool]], scope: Search) -> list[FailureGroup]:
    """Each job comes with whether it waits for a retry. Among groups of one size, the latest failure comes first."""
    sizes: Counter[_Key] = Counter()
    retries: Counter[_Key] = Counter()
    samples: dict[_Key, FailedJob] = {}
    varied: set[_Key] = set()
    mask = lru_cache(MAX_GROUPS)(masked)
    for job, is_retried in jobs:
        key = job.task, job.error_type, mask(job.error)
        sizes[key] += 1
        retries[key] += is_retried
        sample = samples.setdefault(key, job)
        if job.error != sample.error:
            varied.add(key)
        if job.failed_at > sample.failed_at:
            samples[key] = job
    groups = []
    for key, job in sorted(samples.items(), key=lambda each: (-sizes[each[0]], -each[1].failed_at)):
        id, message = group_id(*key), key[2] if key in varied else job.error
        search = Search(scope.states, scope.queue, job.task, error_type=job.error_type, failing=scope.failing, error_group=id)
        groups.append(
            FailureGroup(
                job.task, job.error_type, sizes[key], job.failed_at, job.id, job.error, search, retries[key], id, message
            )
        )
    return groups


def read_retrying(store: Store) -> list[FailedJob]:
    """Read the jobs that wait for a retry, newest first."""
    return extended(store).retrying(_limit(store) + 1)


def read_failures(store: Store, retrying: list[FailedJob] | None) -> FailingJobs:
    """Read the most recently failed jobs. A job of `retrying` that has failed permanently meanwhile is counted once."""
    failed = extended(store).failures(_limit(store) + 1)
    ids = {job.id for job in failed}
    return FailingJobs(failed, retrying and [job for job in retrying if job.id not in ids], _limit(store))


def _limit(store: Store) -> int:
    return MAX_FAILURES if supports(store, Feature.SCAN) else _MAX_FAILURES_WITHOUT_SCAN
