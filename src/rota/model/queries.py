"""Records of the bounded reads behind statistics, search and the dashboard."""

from __future__ import annotations

from msgspec import Struct

from rota._utils.clock import Micros
from rota.model.admin import Count
from rota.model.jobs import JobRow

MAX_ERROR_LENGTH = 300
"""The number of characters of an error that `FailedJob` keeps."""


class UnfinishedCount(Count, frozen=True):
    """The number of unfinished jobs with one queue, task and state, and the due time of the oldest."""

    overdue: int = 0
    """How many of the scheduled jobs are already due. 0 in other states."""


class VersionCount(Struct, frozen=True):
    """The number of waiting jobs with one queue, task and version, the due time of the oldest, and the id of any."""

    queue: str
    task: str
    version: int
    jobs: int
    oldest: Micros
    job: str


class FailedJob(Struct, frozen=True, gc=False):
    """A job whose last attempt failed, without its arguments and traceback."""

    id: str
    task: str
    queue: str
    failed_at: Micros
    error_type: str
    """The exception type of its last attempt; empty if none was recorded."""
    error: str
    """The start of its `reason`."""


class LimitJobs(Struct, frozen=True):
    """The jobs of one limit partition."""

    running: list[JobRow]
    """The running jobs that hold its permits, oldest first."""
    held: list[JobRow]
    """The jobs that it holds, in claim order."""
