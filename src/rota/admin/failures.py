"""Groups the most recently failed jobs, and those that wait for a retry, by task and exception type, for any store."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container

from msgspec import Struct

from rota._utils.clock import Micros
from rota.admin.search import Search
from rota.model import State
from rota.model.queries import FailedJob
from rota.stores.base import Feature, Store, supports
from rota.stores.fallback import extended

MAX_FAILURES = 10_000
"""The most failed jobs that are read."""
MAX_GROUPS = 200

_MAX_FAILURES_WITHOUT_SCAN = 500
"""The same on a store without `Feature.SCAN`, where each job costs a read of its attempts."""


class FailureGroup(Struct, frozen=True):
    """The failed jobs of one task whose last attempt raised one type of exception."""

    task: str
    error_type: str
    jobs: int
    last_at: Micros
    """When the sample failed. It is the group's most recent failure."""
    sample_id: str
    sample_error: str
    search: Search
    """Finds all failed jobs of this task and exception type, including those that failed too long ago to be counted."""
    retrying: int = 0
    """How many of `jobs` wait for a retry."""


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
    """Group the 10,000 most recent failures by task and exception type. With `since`, earlier failures are left out.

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
        retries = Counter((job.task, job.error_type) for job in waiting[: self.limit] if queue in (None, job.queue))
        sizes: Counter[tuple[str, str]] = Counter()
        samples: dict[tuple[str, str], FailedJob] = {}
        for job in sorted(read, key=lambda job: -job.failed_at):
            if queue in (None, job.queue) and task in (None, job.task):
                sizes[job.task, job.error_type] += 1
                samples.setdefault((job.task, job.error_type), job)
        kept = set(sorted(sizes, key=lambda name: (name[0] not in declared, -sizes[name]))[:MAX_GROUPS])
        groups = [self._group(samples[name], jobs, retries[name], queue) for name, jobs in sizes.most_common() if name in kept]
        return Failures(groups, len(read), complete=len(read) == len(failed) + len(waiting) and len(sizes) <= MAX_GROUPS)

    def _group(self, sample: FailedJob, jobs: int, retrying: int, queue: str | None) -> FailureGroup:
        both = self.retrying is not None
        search = Search(() if both else (State.FAILED,), queue, sample.task, error_type=sample.error_type, failing=both)
        return FailureGroup(sample.task, sample.error_type, jobs, sample.failed_at, sample.id, sample.error, search, retrying)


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
