"""Records of the schedules that are saved at run time."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from msgspec import Struct

from rota._utils.clock import Micros
from rota.model.jobs import NewJob, ScheduleRow
from rota.model.workers import WorkerRow

ScheduleKey = tuple[str, str]
"""A schedule's task and name."""


class StoredSchedule(Struct, frozen=True):
    """A schedule that the store holds whole, so that any worker can enqueue its runs. It is never pruned."""

    state: ScheduleRow
    job: NewJob
    """Each run gives it an id and a due time. Until then, its id names no job, and a store keeps it unchanged."""
    catch_up: Micros
    revision: str = ""
    """The store gives it a new value at every write, and a swap compares it."""
    inherited: tuple[str, ...] | None = None
    """The options that follow the task. If they are not recorded, `rules.schedules.options.inherited` derives them."""
    unknown: str = ""
    """The fields that a later release added, as JSON and nested as they were stored. The store writes them back."""
    inherited_key: tuple[tuple[str, Any], ...] | None = None
    """The options of the unique key that follow the task, each with its last value. `None` if they are not recorded.

    If the job has another value, that option was set since.
    """
    lost_tenant: bool = False
    """Whether Rota has paused it because its tenant did not exist."""

    @property
    def key(self) -> ScheduleKey:
        return self.state.task, self.state.name


class Declaration(Struct, frozen=True):
    """The schedules in one worker's code."""

    worker: WorkerRow
    """Without its tasks and limits."""
    at: Micros
    schedules: list[ScheduleKey]


class ScheduleRecords(Struct, frozen=True):
    """What a store has under one task and name: the state of a schedule that code declares, and a stored schedule."""

    declared: ScheduleRow | None
    stored: StoredSchedule | None


ScheduleChange = Callable[[ScheduleRecords, Micros], ScheduleRecords]
"""Returns the new records, given the current ones and the time. It may be called more than once."""


class DueSchedules(Struct, frozen=True):
    """A page of the stored schedules that are due, earliest first."""

    now: Micros
    due: list[StoredSchedule]
    next_at: Micros | None
    """The earliest run after `now`, of any stored schedule."""


class ScheduledRun(Struct, frozen=True):
    """A step of a stored schedule: its new state, and the job to insert with it, unless the run was missed."""

    before: StoredSchedule
    after: ScheduleRow
    job: NewJob | None
