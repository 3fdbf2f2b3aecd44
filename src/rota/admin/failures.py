"""Groups the most recently failed jobs by task and exception type, for any store."""

from __future__ import annotations

from collections import Counter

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


class Failures(Struct, frozen=True):
    """Failure groups, the largest first."""

    groups: list[FailureGroup]
    scanned: int
    """The number of failed jobs examined."""
    complete: bool
    """Whether every matching failure was counted and every group is listed."""


def failure_groups(store: Store, *, queue: str | None = None, task: str | None = None, since: Micros | None = None) -> Failures:
    """Group the 10,000 most recent failures by task and exception type. With `since`, earlier failures are left out.

    >>> from rota import Rota
    >>> with Rota("memory://") as app:
    ...     failure_groups(app.store)
    Failures(groups=[], scanned=0, complete=True)
    """
    Search(queue=queue, task=task, since=since)  # validates them
    limit = MAX_FAILURES if supports(store, Feature.SCAN) else _MAX_FAILURES_WITHOUT_SCAN
    read = extended(store).failures(limit + 1)
    recent = [job for job in read if since is None or job.failed_at >= since]
    sizes: Counter[tuple[str, str]] = Counter()
    samples: dict[tuple[str, str], FailedJob] = {}
    for job in recent[:limit]:
        if queue in (None, job.queue) and task in (None, job.task):
            sizes[job.task, job.error_type] += 1
            samples.setdefault((job.task, job.error_type), job)
    groups = [_group(samples[name], jobs, queue) for name, jobs in sizes.most_common(MAX_GROUPS)]
    return Failures(groups, min(len(recent), limit), complete=len(recent) <= limit and len(sizes) <= MAX_GROUPS)


def _group(sample: FailedJob, jobs: int, queue: str | None) -> FailureGroup:
    search = Search((State.FAILED,), queue, sample.task, error_type=sample.error_type)
    return FailureGroup(sample.task, sample.error_type, jobs, sample.failed_at, sample.id, sample.error, search)
