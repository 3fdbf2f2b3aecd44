"""What saving, pausing, resuming and deleting a schedule make of its records."""

from __future__ import annotations

from msgspec.structs import replace

from rota._utils.clock import Micros
from rota.codec.values import brief
from rota.errors import ConfigError
from rota.model import NewJob, ScheduleRecords, StoredSchedule
from rota.rules.schedules import Timing, differs, new_schedule, overdue, paused, resumed, retimed


def save(timing: Timing, job: NewJob, declared: Timing | None, found: ScheduleRecords, now: Micros) -> ScheduleRecords:
    """Create or replace the stored schedule. The same timing keeps the next run, and a pause stays."""
    _check_not_declared("saved", job.task, timing.name, declared, found, now)
    if (old := found.stored) is None:
        return replace(found, stored=StoredSchedule(new_schedule(job.task, timing, "", now), job, timing.catch_up))
    state = retimed(old.state, timing, "", now) if differs(timing, old.state) else old.state
    return replace(found, stored=replace(old, state=state, job=job, catch_up=timing.catch_up))


def delete(task: str, name: str, declared: Timing | None, found: ScheduleRecords, now: Micros) -> ScheduleRecords:
    """A stored schedule can be deleted even if code has since declared its name."""
    if found.stored is None:
        _check_not_declared("deleted", task, name, declared, found, now)
    return replace(found, stored=None)


def pause(task: str, name: str, declared: Timing | None, found: ScheduleRecords, now: Micros) -> ScheduleRecords:
    """A declared schedule can be paused before any worker has registered it."""
    _check_exists(task, name, declared, found)
    row, stored = found.declared, found.stored
    if row is None and declared is not None:
        row = new_schedule(task, declared, "", now)
    return ScheduleRecords(row and paused(row), stored and replace(stored, state=paused(stored.state)))


def resume(task: str, name: str, declared: Timing | None, found: ScheduleRecords, now: Micros) -> ScheduleRecords:
    _check_exists(task, name, declared, found)
    row, stored = found.declared, found.stored
    return ScheduleRecords(
        row and resumed(row, 0 if declared is None else declared.catch_up, now),
        stored and replace(stored, state=resumed(stored.state, stored.catch_up, now)),
    )


def _check_exists(task: str, name: str, declared: Timing | None, found: ScheduleRecords) -> None:
    if declared is None and found.declared is None and found.stored is None:
        raise ConfigError(f"task {task} has no schedule named {brief(name)}: list the schedules with `rota schedules`")


def _check_not_declared(
    action: str, task: str, name: str, declared: Timing | None, found: ScheduleRecords, now: Micros
) -> None:
    """A declared schedule that is overdue, and that this app does not declare, has been removed from the code."""
    problem = f"schedule {brief(name)} of {task} is declared in code, so it cannot be {action}"
    if declared is not None:
        raise ConfigError(f"{problem}: change the code, pause it, or use another name")
    if found.declared is not None and found.stored is None and not overdue(found.declared, now):
        raise ConfigError(f"{problem}: use another name or, if the code no longer has it, let its next run become overdue")
