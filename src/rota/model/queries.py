"""Records of the bounded reads behind statistics, search and the dashboard."""

from __future__ import annotations

from typing import TypeVar

from msgspec import Struct

from rota._utils.clock import Micros
from rota.model.admin import Count
from rota.model.jobs import JobRow
from rota.model.states import State

_T = TypeVar("_T")

MAX_PATTERNS = 3
MAX_ERROR_LENGTH = 300
"""The number of characters of an error that `FailedJob` keeps."""


class UnfinishedCount(Count, frozen=True):
    """The number of unfinished jobs with one queue, task and state, and the due time of the oldest."""

    overdue: int = 0
    """How many of the scheduled jobs are already due. 0 in other states."""
    paused: int = 0
    """How many of the held jobs wait for a paused limit or key. 0 in other states."""


class LimitWait(Struct, frozen=True):
    """How the pauses of limits affect the queued or the held jobs of one queue and task."""

    queue: str
    task: str
    state: State
    paused: int
    """How many of them a paused partition holds."""
    since: Micros
    """When their longest wait began. A wait counts from the end of its partition's pause, and a paused job has not waited."""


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


class Partial(list[_T]):
    """A list that may lack items, because its read was bounded."""


TextPattern = tuple[str, ...]
"""For each character of a text, the characters that may stand in its place."""


class TextFilter(Struct, frozen=True):
    """Selects jobs by their id, task, queue, key, sequence, arguments, context, reason and last exception type, as stored."""

    patterns: tuple[TextPattern, ...]
    """From one to `MAX_PATTERNS`. Each must occur in one of the texts."""
    keeps_escaped: bool = True
    """Whether a job also passes if its arguments or context have a `\\u` escape."""


class ScanStep(Struct, frozen=True):
    """What one read of a scan has found."""

    ids: list[str]
    """The jobs that may match, in the order of the scan."""
    examined: int
    last: str
    """The last id that was examined."""


class LimitJobs(Struct, frozen=True):
    """The jobs of one limit partition."""

    running: list[JobRow]
    """The running jobs that hold its permits, oldest first."""
    held: list[JobRow]
    """The jobs that it holds, in claim order."""
