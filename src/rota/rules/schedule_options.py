"""Which options a stored schedule inherits from its task.

The schedule's job holds a value for every option, which is what workers of earlier releases enqueue. Its `id`, which each run
replaces, repeats the inherited values as JSON. Those releases would drop a new field when they advance or move the schedule,
but they keep the id. If one of them edits an option, the two values differ, and the option counts as given.
"""

from __future__ import annotations

from collections.abc import Container, Iterable
from typing import Any

import msgspec
from msgspec.structs import replace

from rota.model import NewJob

DEFAULTS = ("queue", "priority", "max_attempts", "expires")
"""The options that a task declares as values, and that workers also store."""
INHERITABLE = (*DEFAULTS, "fair")

_decode = msgspec.json.Decoder(dict[str, Any]).decode


def inherited(job: NewJob) -> tuple[str, ...]:
    """Return the options that follow the task. A schedule that an earlier release saved has none."""
    try:
        values = _decode(job.id or "{}")
    except msgspec.MsgspecError:
        return ()
    return tuple(name for name in INHERITABLE if name in values and values[name] == getattr(job, name))


def inheriting(job: NewJob, names: Iterable[str]) -> NewJob:
    """Return the job of a schedule in which exactly these options follow the task."""
    values = {name: getattr(job, name) for name in sorted(names)}
    return replace(job, id=msgspec.json.encode(values).decode() if values else "")


def with_given(job: NewJob, given: Container[str]) -> NewJob:
    """Return the job of a schedule in which all options follow the task, except these."""
    return inheriting(job, (name for name in INHERITABLE if name not in given))


def updated(job: NewJob, current: dict[str, Any]) -> NewJob:
    """Return the job with the task's current values for the options that it inherits."""
    names = inherited(job)
    changes = {name: current[name] for name in names if name in current and current[name] != getattr(job, name)}
    return inheriting(replace(job, **changes), names) if changes else job
