"""What saving, pausing, resuming and deleting a schedule make of its records."""

from __future__ import annotations

from collections.abc import Container, Iterable
from datetime import timedelta
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros
from rota.codec.values import brief
from rota.errors import ConfigError
from rota.model import NewJob, ScheduleRecords, ScheduleRow, StoredSchedule
from rota.rules.options import check_attempts, check_name, check_priority
from rota.rules.schedules.bounds import end_of, split_bounds
from rota.rules.schedules.cron import Cron
from rota.rules.schedules.intervals import DAY, Every, interval_and_zone
from rota.rules.schedules.options import inherited, inheriting
from rota.rules.schedules.runs import (
    Timing,
    clock_was_corrected,
    differs,
    new_schedule,
    overdue,
    paused_at,
    resumed,
    retimed,
)
from rota.rules.times import in_zone, load_zone, time_of, time_text, timestamp_of, zone_name


class ScheduleForm(Struct, frozen=True, kw_only=True):
    """What an operator enters for a stored schedule. `None` keeps a value, or selects its default."""

    when: str | None = None
    """A cron expression, or `@every` and an interval."""
    zone: str | None = None
    """Also the zone of a `start` or `until` that has none."""
    start: str | None = None
    """An empty string removes it, as it does `until`."""
    until: str | None = None
    """A date includes that day."""
    catch_up: float | timedelta | str | None = None
    args: str | None = None
    """The encoded arguments."""
    queue: str | None = None
    priority: int | None = None
    max_attempts: int | None = None
    key: str | None = None
    """An empty string removes the key."""
    inherit: tuple[str, ...] = ()
    """The options that follow the task from now on."""

    def timing(self, name: str, old: StoredSchedule | None = None) -> Timing:
        """What is not given stays, except a zone that a new interval cannot have."""
        was, old_start, old_until = split_bounds("" if old is None else old.state.cron)
        when, start, until = split_bounds(was if self.when is None else self.when)
        start = start or (old_start if self.start is None else self.start)
        until = until or (old_until if self.until is None else self.until)
        catch_up = self.catch_up if self.catch_up is not None else 3600 if old is None else old.catch_up / SECOND
        zone = "UTC" if old is None else old.state.zone
        if self.zone is not None:
            zone = zone_name(self.zone)
        every = interval_and_zone(when)
        names_zone = every is not None and when.rstrip().endswith(every[1])
        if every is not None and self.when is not None:
            if names_zone:
                zone = every[1]
            elif self.zone is None and not (start and Every(every[0]).interval % DAY == 0):
                zone = "UTC"
        local = load_zone(zone) if self.zone is not None or (names_zone and self.when is not None) else None
        bounds = {"start": time_of(start, "start", local)} if start else {}
        if until:
            bounds["until"] = end_of(until, local)
        options: dict[str, Any] = {"name": name, "catch_up": catch_up} | {option: str(at) for option, at in bounds.items()}
        if every is None:
            return Cron(when, zone=zone, **options)
        bounds_use_zone = any(at.tzinfo is local for at in bounds.values())
        if bounds_use_zone and not names_zone and Every(every[0]).interval % DAY:
            zone = "UTC"  # elapsed time has no zone
        return Every(every[0], zone=zone, **options)

    def job(self, old: NewJob) -> NewJob:
        key = old.key if self.key is None else check_name("key", self.key) if self.key else None
        if both := sorted(self._given.intersection(self.inherit)):
            raise ConfigError(f"{both[0]} is both given and inherited from the task: pass one of them")
        return replace(
            old,
            args=old.args if self.args is None else self.args,
            queue=old.queue if self.queue is None else check_name("queue", self.queue),
            priority=old.priority if self.priority is None else check_priority(self.priority),
            max_attempts=old.max_attempts if self.max_attempts is None else check_attempts(self.max_attempts),
            key=key,
            key_waiting=old.key_waiting and key is not None,
            key_for=None if key is None else old.key_for,
            replace=old.replace and key is not None,
            max_delay=None if key is None else old.max_delay,
        )

    def inherited(self, before: Iterable[str]) -> set[str]:
        """Return the options that follow the task from now on."""
        return {*before, *self.inherit} - self._given

    @property
    def _given(self) -> set[str]:
        return {name for name in ("queue", "priority", "max_attempts", "key") if getattr(self, name) is not None}


def save(
    timing: Timing,
    job: NewJob,
    declared: Timing | None,
    found: ScheduleRecords,
    now: Micros,
    *,
    inherit: Container[str] = (),
    may_start_late: bool = True,
) -> ScheduleRecords:
    """Create or replace the stored schedule. The same timing keeps the next run, and a pause stays."""
    _check_not_declared("saved", job.task, timing.name, declared, found, now)
    if (old := found.stored) is None:
        new = StoredSchedule(new_schedule(job.task, timing, "", now), job, timing.catch_up)
        return replace(found, stored=inheriting(new, inherit))
    restarts = differs(timing, old.state) or clock_was_corrected(old.state, now)
    state = retimed(old.state, timing, "", now, may_start_late=may_start_late) if restarts else old.state
    return replace(found, stored=inheriting(replace(old, state=state, job=job, catch_up=timing.catch_up), inherit))


def add(
    timing: Timing, job: NewJob, declared: Timing | None, found: ScheduleRecords, now: Micros, *, inherit: Container[str] = ()
) -> ScheduleRecords:
    """Like `save`, but never replace a schedule, and refuse one whose end has passed."""
    if found.stored is not None:
        raise ConfigError(f"task {job.task} already has a schedule named {brief(timing.name)}: edit it, or use another name")
    _check_end(timing, None, now)
    return save(timing, job, declared, found, now, inherit=inherit)


def edit(
    task: str, name: str, form: ScheduleForm, declared: Timing | None, found: ScheduleRecords, now: Micros
) -> ScheduleRecords:
    """Change the given fields of a stored schedule, and keep the others. A new timing has no run in the past."""
    _check_not_declared("edited", task, name, declared, found, now)
    if (old := found.stored) is None:
        raise ConfigError(f"task {task} has no stored schedule named {brief(name)}: list the schedules with `rota schedules`")
    timing = form.timing(name, old)
    _check_end(timing, old.state, now)
    return save(timing, form.job(old.job), declared, found, now, inherit=form.inherited(inherited(old)), may_start_late=False)


def delete(task: str, name: str, declared: Timing | None, found: ScheduleRecords, now: Micros) -> ScheduleRecords:
    """A stored schedule can be deleted even if code has since declared its name."""
    if found.stored is None:
        _check_not_declared("deleted", task, name, declared, found, now)
    return replace(found, stored=None)


def purge(task: str, name: str, declared: Timing | None, found: ScheduleRecords, now: Micros) -> ScheduleRecords:
    """Delete the state of a schedule that was removed from the code. A stored one of the same name stays."""
    if declared is not None:
        raise ConfigError(f"schedule {brief(name)} of {task} is still declared in code: remove it there first")
    if found.declared is None and found.stored is not None:
        raise ConfigError(f"schedule {brief(name)} of {task} is stored, not from code: omit --removed")
    return replace(found, declared=None)


def pause(task: str, name: str, declared: Timing | None, found: ScheduleRecords, now: Micros) -> ScheduleRecords:
    """A declared schedule can be paused before any worker has registered it."""
    _check_exists(task, name, declared, found)
    row, stored = found.declared, found.stored
    if row is None and declared is not None:
        row = new_schedule(task, declared, "", now)
    return ScheduleRecords(row and paused_at(row, now), stored and replace(stored, state=paused_at(stored.state, now)))


def resume(task: str, name: str, declared: Timing | None, found: ScheduleRecords, now: Micros) -> ScheduleRecords:
    _check_exists(task, name, declared, found)
    row, stored = found.declared, found.stored
    return ScheduleRecords(
        row and resumed(row, 0 if declared is None else declared.catch_up, now),
        stored and replace(stored, state=resumed(stored.state, stored.catch_up, now), lost_tenant=False),
    )


def _check_end(timing: Timing, old: ScheduleRow | None, now: Micros) -> None:
    """Refuse an end in the past, unless the schedule already has it, or has ended at that time of day in another zone."""
    until = split_bounds(timing.expression)[2]
    if until is None or (end := timestamp_of(until, "until")) >= now:
        return
    if old is not None and (old_until := split_bounds(old.cron)[2]) is not None:
        old_end = timestamp_of(old_until, "until")
        reads_alike = in_zone(end, timing.zone).replace(tzinfo=None) == in_zone(old_end, old.zone).replace(tzinfo=None)
        if end == old_end or (reads_alike and old_end < now):
            return
    raise ConfigError(f"the end {time_text(end, timing.zone)} is in the past: enter a later one, or pause the schedule")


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
        raise ConfigError(f"{problem}: if the code no longer has it, run `rota schedules delete --removed` first")
