"""Records of the jobs that wait in sequences. A sequence's head is its first unfinished job, or the job that has halted it."""

from __future__ import annotations

from msgspec import Struct

from rota._utils.clock import Micros
from rota.model.states import State


class Head(Struct, frozen=True, array_like=True):
    """The job for which the other jobs of a sequence wait."""

    id: str
    queue: str
    task: str
    state: State
    attempt: int
    """The attempts that it has used, including a running one."""
    due: Micros
    """If it only waits for `promote` to notice that its predecessor has finished, this is its own due time."""


class SequenceBacklog(Struct, frozen=True, array_like=True):
    """The jobs behind a head. `queue`, `task` and `due` are those of the next job, the one directly behind the head."""

    head: Head
    jobs: int
    queue: str
    task: str
    due: Micros
    """The time at which the next job would be due without its sequence."""


class SequenceSample(Struct, frozen=True, array_like=True):
    """The backlogs of some or all of a store's sequences."""

    backlogs: list[SequenceBacklog] = []
    is_partial: bool = False
    """Whether other sequences may have a backlog too."""


class SequencePosition(Struct, frozen=True, array_like=True):
    """Where a job is in its sequence."""

    head: str
    """The id of the head."""
    ahead: int
    """The number of jobs before it, including the head."""
