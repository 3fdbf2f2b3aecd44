"""Which options a stored schedule inherits from its task. Its job holds their last known values."""

from __future__ import annotations

from collections.abc import Container
from typing import Any

from msgspec.structs import replace

from rota.model import StoredSchedule
from rota.rules.options import DEFAULTS
from rota.rules.schedules.legacy import marked, with_marks

INHERITABLE = (*DEFAULTS, "fair")


def inherited(schedule: StoredSchedule) -> tuple[str, ...]:
    """Return the options that follow the task."""
    return marked(schedule.job, INHERITABLE) if schedule.inherited is None else schedule.inherited


def inheriting(schedule: StoredSchedule, names: Container[str]) -> StoredSchedule:
    """Return the schedule in which exactly these options follow the task."""
    ordered = tuple(name for name in INHERITABLE if name in names)
    return replace(schedule, inherited=ordered, job=with_marks(schedule.job, ordered))


def all_except(given: Container[str]) -> tuple[str, ...]:
    """Return the options that a new schedule inherits if these are given."""
    return tuple(name for name in INHERITABLE if name not in given)


def updated(schedule: StoredSchedule, current: dict[str, Any]) -> StoredSchedule:
    """Return the schedule with the task's current values for the options that it inherits."""
    names, job = inherited(schedule), schedule.job
    changes = {name: current[name] for name in names if name in current and current[name] != getattr(job, name)}
    return inheriting(replace(schedule, job=replace(job, **changes)), names) if changes else schedule
