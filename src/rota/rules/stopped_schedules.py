"""Which schedules have stopped, because one job does not end and no later run has succeeded."""

from __future__ import annotations

from collections.abc import Mapping

from rota._utils.clock import SECOND, Micros
from rota.model import JobRow, ScheduleRow, State
from rota.rules.health import Problem, ProblemKind
from rota.rules.phrases import format_duration
from rota.rules.schedules import last_runs
from rota.rules.series import position_of

_MAX_DELAY: Micros = 3_600 * SECOND
"""How long a job that is retried or snoozes may keep its schedule from running."""
_CLOCK_TOLERANCE: Micros = 60 * SECOND
"""How much later than a job the success of the run before it may be dated."""


def is_lingering(job: JobRow, now: Micros) -> bool:
    """Return whether a job that excludes others has long been retried or snoozed. One that waits in a workflow has not."""
    has_returned = job.claim > (job.state is State.RUNNING)
    excludes = job.key is not None or job.sequence is not None
    return excludes and has_returned and job.waits is None and not job.listening and now - job.created_at >= _MAX_DELAY


def has_stopped(row: ScheduleRow, job: JobRow, since: Micros, states: Mapping[str, State], last_success: Micros) -> bool:
    """Return whether runs have become due after `since`, and none has succeeded or can, while this job goes on.

    `states` has those of the schedule's last runs that exist. A missing run was skipped if the job holds a key, and may
    otherwise have succeeded and been pruned.
    """
    later = [states.get(id) for at, id in last_runs(row) if at > since]
    if row.paused or not later or last_success > since + _CLOCK_TOLERANCE or State.SUCCEEDED in later:
        return False
    return job.key is not None or None not in later


def stopped_schedule(row: ScheduleRow, job: JobRow, since: Micros, now: Micros) -> Problem:
    if job.state is State.RUNNING:
        cause = f"does not end: see where it is with rota jobs stack {job.id}, and cancel it"
    else:
        cause = f"runs again and again, and keeps the later runs from starting: see rota jobs show {job.id}, or cancel it"
    rest = f"of {row.task} has had no successful run for {format_duration(now - since)}, because a job {cause}"
    # The name of a stored schedule is the application's data, so the summary and the identity do not show it.
    return Problem(
        ProblemKind.STOPPED_SCHEDULE,
        f"schedule {row.name} {rest}",
        task=row.task,
        job=job.id,
        subject=f"{position_of(row.name):x}",
        redacted=f"a schedule {rest}",
    )
