"""Which running jobs hang or ignore their cancellation, and which queues do not move."""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping, Sequence
from typing import Protocol

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros
from rota.model import Activity, Count, JobRow, State
from rota.model.batches import group_in
from rota.rules.health import Problem, ProblemKind, Severity
from rota.rules.occupancy import Occupancy, occupants, remedy
from rota.rules.options import timeout_in
from rota.rules.pauses import is_paused
from rota.rules.phrases import format_duration, format_runtime

GRACE: Micros = 60 * SECOND
"""How long a job may run on after its cancellation or its timeout."""
STUCK_AFTER: Micros = 300 * SECOND
"""How long a queue with due jobs may stand still, and the shortest run time that counts as too long."""
_FACTOR = 5
"""How many times its task's usual run time a job may take."""
_WITHOUT_HISTORY: Micros = 3_600 * SECOND
"""How long a job may run if no success of its task is recorded."""
_WITH_UNDATED_PROGRESS: Micros = 86_400 * SECOND
"""How long a job may run if it has reported progress, but not when."""


class TaskTraits(Protocol):
    """The options of a task that decide what ends its jobs. Only a process with the task's code knows them."""

    @property
    def timeout(self) -> Micros | None: ...

    @property
    def isolated(self) -> bool: ...

    @property
    def is_coroutine(self) -> bool: ...


class _Progress(Struct):
    at: Micros | None = None


def timeout_of(job: JobRow, task: TaskTraits | None) -> Micros | None:
    """Return the job's own timeout, or else its task's."""
    return timeout_in(job.context) or (None if task is None else task.timeout)


def run_time(job: JobRow, now: Micros) -> Micros:
    return 0 if job.claimed_at is None else max(0, now - job.claimed_at)


def usual_run_time(activity: Activity) -> Micros | None:
    """Return the time within which 95% of a task's attempts ended, or `None` if none has succeeded."""
    return activity.run.percentile(95) if activity.succeeded else None


def is_overlong(job: JobRow, task: TaskTraits | None, usual: Micros | None, now: Micros, logged_at: Micros = 0) -> bool:
    """Return whether a job has outlasted its timeout or, without one, has long shown no progress and logged nothing."""
    if (timeout := timeout_of(job, task)) is not None:
        return run_time(job, now) >= timeout + GRACE
    return min(_silence(job, now), now - logged_at) >= (
        _WITHOUT_HISTORY if usual is None else max(STUCK_AFTER, _FACTOR * usual)
    )


def is_at_work(job: JobRow, task: TaskTraits | None, usual: Micros | None, now: Micros, logged_at: Micros = 0) -> bool:
    """Return whether a job is within its timeout or its task's usual time, or recently started, logged or reported progress."""
    if (timeout := timeout_of(job, task)) is not None and run_time(job, now) < timeout + GRACE:
        return True
    return min(_silence(job, now), now - logged_at) < max(STUCK_AFTER, 2 * (usual or 0))


def _silence(job: JobRow, now: Micros) -> Micros:
    """Return the time since the job started or last reported progress."""
    ran = run_time(job, now)
    if job.progress is None:
        return ran
    try:
        at = msgspec.json.decode(job.progress, type=_Progress).at
    except (msgspec.MsgspecError, ValueError, RecursionError):
        return ran
    if at is None:
        return ran if ran >= _WITH_UNDATED_PROGRESS else 0
    return min(ran, now - at)


def ignores_cancel(job: JobRow, cancelled_at: Micros | None, now: Micros) -> bool:
    """Return whether a cancelled job should have ended by now. Only an operator's cancellation has a recorded time."""
    return run_time(job, now) >= STUCK_AFTER if cancelled_at is None else now - cancelled_at >= GRACE


def overlong_jobs(
    jobs: Sequence[JobRow], tasks: Mapping[str, TaskTraits], usual: Mapping[str, Micros | None], now: Micros
) -> list[Problem]:
    """Report these jobs by queue and task, each group with its first job."""
    found = []
    for job, number in _groups(jobs):
        if (timeout := timeout_of(job, tasks.get(job.task))) is not None:
            norm = f"although its timeout is {format_duration(timeout)}"
        elif (time := usual.get(job.task)) is None:
            norm = "and the history has no success of that task to compare it with"
        else:
            norm = f"although 95% of its attempts end within {format_runtime(time) if time < GRACE else format_duration(time)}"
        text = (
            f"{_subject(job)} has been running for {format_duration(run_time(job, now))}, {norm}: "
            f"see where it is with rota jobs stack {job.id}"
        )
        found.append(
            Problem(
                ProblemKind.LONG_RUNNING, text, number, task=job.task, queue=job.queue, job=job.id, severity=Severity.WARNING
            )
        )
    return found


def ignored_cancels(jobs: Sequence[JobRow], cancelled_at: Mapping[str, Micros | None], now: Micros) -> list[Problem]:
    """Report these jobs by queue and task, each group with its first job."""
    found = []
    for job, number in _groups(jobs):
        at = cancelled_at.get(job.id)
        when = "" if at is None else f" {format_duration(now - at)} ago"
        text = (
            f"{_subject(job)} was cancelled{when}, but is still running after {format_duration(run_time(job, now))}: "
            f"see where it is with rota jobs stack {job.id}, and restart its worker to end it"
        )
        found.append(
            Problem(
                ProblemKind.IGNORED_CANCEL, text, number, task=job.task, queue=job.queue, job=job.id, severity=Severity.WARNING
            )
        )
    return found


def _subject(job: JobRow) -> str:
    return f"a {'job' if group_in(job.context) is None else 'call'} of {job.task}"


def _groups(jobs: Iterable[JobRow]) -> list[tuple[JobRow, int]]:
    groups: dict[tuple[str, str], list[JobRow]] = {}
    for job in jobs:
        groups.setdefault((job.queue, job.task), []).append(job)
    return [(group[0], len(group)) for group in groups.values()]


def long_waiting(counts: Sequence[Count], paused: Container[str], now: Micros) -> list[Count]:
    """Return the counts whose oldest job has waited long enough for its queue to be stuck, the longest wait first."""
    due = [count for count in counts if count.state in (State.QUEUED, State.HELD) and not is_paused(count, paused)]
    return sorted((count for count in due if now - count.oldest >= STUCK_AFTER), key=lambda count: count.oldest)


def has_moved(activity: Activity) -> bool:
    """Return whether an attempt ran to its end. A job that was released or lost is back where it was."""
    return activity.attempts > activity.released + activity.lost


def starved_queue(
    job: JobRow, waiting: Sequence[Count], load: Occupancy, hung: Container[str], busy: bool, now: Micros
) -> Problem:
    """Report the queue of a job that gets no slot. `hung` has the ids of the jobs that do not end.

    It is only a warning if its workers are `busy`: every slot has long been taken by one job, which is at work.
    """
    if load.full and load.running and all(each.id in hung for each in load.running):
        cause = f"every slot is taken by jobs that do not end; see where one is with rota jobs stack {load.running[0].id}"
    elif load.full:
        cause = f"every slot is taken, by {occupants(load)}; {remedy(load)}"
    elif load.other_queues:
        cause = f"its workers take the older jobs of queue {load.other_queues[0]!r} first; {remedy(load)}"
    else:
        cause = f"see rota jobs explain {job.id}"
    return replace(_stuck_queue(job, waiting, cause, now), severity=Severity.of(outage=not busy))


def blocked_queue(job: JobRow, waiting: Sequence[Count], limit: str, holder: str, now: Micros) -> Problem:
    """Report the queue of a job whose limit is taken by hung jobs, such as `holder`."""
    cause = f"limit {limit!r} is taken by jobs that do not end; see where one is with rota jobs stack {holder}"
    return _stuck_queue(job, waiting, cause, now)


def _stuck_queue(job: JobRow, waiting: Sequence[Count], cause: str, now: Micros) -> Problem:
    waited = format_duration(now - min(count.oldest for count in waiting))
    text = f"queue {job.queue!r} does not move, and its oldest job has waited for {waited}: {cause}"
    return Problem(ProblemKind.STUCK_QUEUE, text, sum(count.jobs for count in waiting), queue=job.queue, job=job.id)
