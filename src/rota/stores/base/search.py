"""The store role for finding and counting jobs."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Iterator, Sequence
from typing import Protocol

from rota._utils.clock import Micros
from rota.model import AttemptRow, Count, Filter, JobRow, Link, State
from rota.model.queries import FailedJob, ScanStep, TextFilter, UnfinishedCount

PREVIEW_LENGTH = 2_000
"""How many characters of a large value a listing reads."""
DETAIL_LENGTH = 50_000
"""How many characters of a large value the page of one job reads."""


class Reader(Protocol):
    """The reads whose results may hold many large values."""

    def get(self, ids: Sequence[str]) -> list[JobRow]: ...

    def find(self, which: Filter, limit: int, before: str | None = None) -> list[JobRow]: ...

    def latest(self, state: State, limit: int) -> list[JobRow]: ...

    def links(self, job: str, limit: int, name: str | None = None, after: tuple[str, int] | None = None) -> list[Link]: ...

    def steps(self, job: str, times: bool = False) -> list[Link]: ...


class SearchOperations(Protocol):
    """Counts, scans and reads whose cost is bounded."""

    @abstractmethod
    def unfinished_counts(self, now: Micros | None = None) -> list[UnfinishedCount]:
        """Count unfinished jobs by queue, task and state. Reads no finished job.

        `jobs` is exact. `oldest` may be too early for a task whose jobs all wait behind 10,000 others, and `overdue` may be an
        estimate once more than 10,000 jobs are overdue.
        """

    def sample_counts(self, now: Micros | None = None) -> list[UnfinishedCount] | None:
        """Return `unfinished_counts` with `limit_waits` applied, from a sample of the partitions that hold jobs.

        Returns `None` unless those two calls would be costly. `jobs` is exact. For held jobs, `oldest` may be too late and
        `paused` is an estimate.
        """
        return None

    @abstractmethod
    def finished_counts(self) -> list[Count]:
        """Count finished jobs by queue, task and state, reading a bounded number of them. `oldest` is approximate."""

    @abstractmethod
    def scan(self, which: Filter, before: str | None = None) -> Iterator[tuple[str, bool]]:
        """Yield ids below `before` in descending order, each with whether its job has the filter's state, queue and task.

        Jobs that do not match may be left out. The store is read in bounded steps as the iterator advances, and nothing is held
        between steps, so the caller may stop at any point. The filter's key and worker are not tested.
        """

    @abstractmethod
    def scan_from(
        self, which: Filter, start: str | None, *, oldest_first: bool = False, attempted: bool = False
    ) -> Iterator[tuple[str, bool]]:
        """Like `scan`, in either direction from `start`.

        With `attempted`, a waiting job is selected only if the job or one of its steps has used an attempt.
        """

    @abstractmethod
    def scan_text(
        self, which: Filter, text: TextFilter, start: str | None, *, oldest_first: bool = False, attempted: bool = False
    ) -> Iterator[ScanStep]:
        """Like `scan_from`, but leave out most jobs that do not match `text`. A job that matches is never left out."""

    @abstractmethod
    def scan_owned(self, which: Filter, owner: str, before: str | None) -> Iterator[ScanStep]:
        """Like `scan_text`, for the jobs whose context has this `rota.model.context_facts.OWNER`."""

    @abstractmethod
    def scan_scheduled(self, which: Filter, after: tuple[Micros, str] | None) -> Iterator[tuple[Micros, str, bool]]:
        """Like `scan`, for scheduled jobs in ascending order of due time and id. Yields (due time, id, whether it matches)."""

    @abstractmethod
    def failure_times(self, ids: Sequence[str]) -> dict[str, Micros]:
        """Return when each job's last unsuccessful attempt ended, by id. Jobs without one are left out."""

    @abstractmethod
    def error_types(self, ids: Sequence[str]) -> dict[str, str]:
        """Return the exception type of each job's last unsuccessful attempt, by id. Jobs without one are left out."""

    @abstractmethod
    def failures(self, limit: int) -> list[FailedJob]:
        """Return up to `limit` failed jobs, most recently failed first."""

    def sample_retrying(self, limit: int) -> list[FailedJob]:
        """Like `retrying`, for a display that refreshes often. It may examine only a sample of the partitions' held jobs."""
        return self.retrying(limit)

    @abstractmethod
    def retrying(self, limit: int) -> list[FailedJob]:
        """Return up to `limit` waiting jobs whose last attempt failed and that have not been retried by hand since.

        A job that was snoozed with a `failure` counts too.

        Reads no finished job. A store without an index of retrying jobs may examine only two sets of jobs: the `limit`
        scheduled jobs that are due first, and up to `limit` jobs that are due already. If this leaves any job unexamined, the
        store returns a `Partial`.
        """

    @abstractmethod
    def failures_of(self, tasks: Sequence[str], queue: str | None, each: int, *, retrying: bool = False) -> list[FailedJob]:
        """Like `failures`, but return up to `each` jobs of each task. If `retrying` is true, like the method `retrying`.

        The limit applies to each task separately, so the newer jobs of one task do not crowd out the jobs of another.
        """

    @abstractmethod
    def preview_reader(self) -> Reader:
        """Return a reader that may truncate arguments, contexts and results.

        A truncated value keeps more than `PREVIEW_LENGTH` characters.
        """

    @abstractmethod
    def job_detail(self, id: str) -> JobRow | None:
        """Return a job, or `None`. Its arguments, context and result may be truncated.

        A truncated value keeps more than `DETAIL_LENGTH` characters.
        """

    @abstractmethod
    def last_attempts(self, id: str, limit: int) -> tuple[list[AttemptRow], int]:
        """Return a job's last `limit` unsuccessful attempts, oldest first, and the number of earlier ones."""
