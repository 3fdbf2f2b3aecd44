"""Which tasks are failing, judged by what has happened since their last success and by how they usually do."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Sequence
from math import sqrt
from shlex import quote

from msgspec import Struct

from rota._utils.clock import SECOND, Micros
from rota.codec.text import one_line
from rota.model import Activity
from rota.model.queries import FailedJob
from rota.rules.error_groups import public_name
from rota.rules.health import FAILING_RATE, FAILURE_REPORTED_FOR, RECENT, Period, Problem, ProblemKind, Severity
from rota.rules.history import HOUR, OTHER, RETENTION
from rota.rules.streaks import MAX_FAILURES, Streak

_ONGOING: Micros = 300 * SECOND
"""How long a busy task must go without a failure to have recovered."""
SPANS = (_ONGOING, RECENT, FAILURE_REPORTED_FOR)
USUAL_LOOKBACK: Micros = 86_400 * SECOND
"""How long failures may last before they begin to count towards a task's usual rates."""
_IN_A_ROW = 3
"""How many jobs must have failed since a task's last success. A rare task's one failure is no outage."""
_ABANDONED_IN_A_ROW = 10
"""The same if `Abandon` is needed to reach the number: it is a decision about one job's input."""
_MIN_FAILURES = 5
"""How many failures make a share."""
_MIN_JOBS = 20
"""How many jobs make a usual rate, or let the last 15 minutes stand for themselves."""
_DEVIATIONS = 4
"""By how many standard deviations failures must exceed their usual number. A watcher tries its luck at every round."""
_ABANDON = "rota.signals.Abandon"
"""The error type under which `Abandon` is stored."""
RETRY = "rota.signals.Retry"
"""The same for `Retry`. A job that waits after it is polling, and has not failed."""


class Usual(Struct, frozen=True):
    """A task's usual failure rates, from 0 to 1."""

    jobs: float = 0.0
    """The share of its jobs that fail permanently."""
    attempts: float = 0.0


WORST_USUAL = Usual(0.5, 0.5)
"""It is never usual that most work fails, however long that has lasted."""


class TaskHealth(Struct, frozen=True):
    """What is known about one task."""

    task: str
    failed: Sequence[FailedJob]
    """Latest first: its retained jobs, and the pruned ones that its streak has."""
    retrying: Sequence[FailedJob]
    last_success: Micros
    """As `last_success` returns it."""
    periods: Sequence[Period]
    """One for each of `SPANS`."""
    run_failed: bool = False
    """Whether a scheduled run has failed permanently, and no success has made up for it."""
    streak: Streak | None = None
    pruned: Container[str] = ()
    """The ids of the `failed` jobs that only the streak has."""
    is_polling: bool = False
    """Whether jobs wait after `Retry`. They are not among `retrying`."""

    def activity(self, span: Micros) -> Activity:
        return self.periods[SPANS.index(span)].activity.get(self.task, Activity())

    def since(self, span: Micros) -> Micros:
        return self.periods[SPANS.index(span)].since

    def within(self, span: Micros, jobs: Sequence[FailedJob]) -> list[FailedJob]:
        return [job for job in jobs if job.failed_at >= self.since(span)]

    @property
    def unrecovered(self) -> list[FailedJob]:
        """The failed and retrying jobs since the last success."""
        return [job for job in (*self.failed, *self.retrying) if job.failed_at > self.last_success]


def last_success(streak: Streak | None, total: Activity, retained: Micros, retained_since: Micros, now: Micros) -> Micros:
    """Return the latest time at which a task may have succeeded.

    `total` is its history, and `retained` its last success among the retained jobs, which are complete from `retained_since`.
    They fill in for a streak that lags, and for workers that record none.
    """
    known_since = now - RETENTION[HOUR] if total.errors or total.expired else retained_since
    if streak is not None:
        # A streak is dated to the second, by a worker's estimate of the store's clock.
        known_since = max(streak.last_success, min(known_since, streak.since - SECOND))
    return max(total.last_success, retained, known_since)


def usual_rates(total: Activity, points: Sequence[Activity]) -> Usual:
    """Return the lowest rates that a task's `total` had before any of these latest points, so that an outage raises neither.

    >>> usual_rates(Activity(succeeded=135, failed=45), [Activity(succeeded=45, failed=35)])
    Usual(jobs=0.1, attempts=0.1)
    """
    succeeded, failed, errors = total.succeeded, total.failed, total.errors
    jobs, attempts = [], []
    for point in reversed(points):
        succeeded, failed, errors = succeeded - point.succeeded, failed - point.failed, errors - point.errors
        if succeeded >= _MIN_JOBS:
            jobs.append(max(0, failed) / (max(0, failed) + succeeded))
            attempts.append(max(0, errors) / (max(0, errors) + succeeded))
    return Usual(min(WORST_USUAL.jobs, *jobs), min(WORST_USUAL.attempts, *attempts)) if jobs else Usual()


def is_outage(health: TaskHealth, usual: Usual) -> bool:
    """Return whether the task's work is not being done. It counts jobs, not attempts, so one job's retries are no outage."""
    in_a_row = health.unrecovered
    enough = _without_abandons(in_a_row) >= _IN_A_ROW or len(in_a_row) >= _ABANDONED_IN_A_ROW
    if health.run_failed and _is_unusual(max(1, len(in_a_row)), 0, usual.jobs):
        return True
    if enough and _is_unusual(len(in_a_row), 0, usual.attempts):
        return True
    recent = health.activity(RECENT)
    jobs = recent.succeeded + recent.failed + len(health.within(RECENT, health.retrying))
    span = FAILURE_REPORTED_FOR if recent.errors and jobs < _MIN_JOBS else RECENT
    ongoing = health.activity(_ONGOING).errors or health.within(_ONGOING, [*health.failed, *health.retrying])
    recovered = recent.succeeded and not ongoing
    if recovered and span == RECENT:
        return False
    activity, kept = health.activity(span), health.within(span, health.failed)
    if health.streak is not None and not activity.succeeded and health.streak.last_success >= health.since(span):
        return False  # neither the history nor the retained jobs count its successes
    failed = _without_abandons(kept)
    # Failures that only the history has were retried or deleted, unless there is no streak, or it has no room for them.
    if not recovered and (health.streak is None or len(kept) >= MAX_FAILURES):
        unlisted = max(0, activity.failed - len(kept))
        failed += unlisted if health.streak is None else unlisted * failed // len(kept)
    failing = failed + len(health.within(span, health.retrying))
    return (failed >= _MIN_FAILURES and _is_unusual(failed, activity.succeeded, usual.jobs, 0.25)) or (
        failing >= _MIN_FAILURES and _is_unusual(failing, activity.succeeded, usual.attempts, 0.5)
    )


def is_idle_after_failures(streak: Streak, retrying: Sequence[FailedJob], now: Micros) -> bool:
    """Return whether a task's jobs stopped coming while enough of them failed for a share. Time alone lowers a share."""
    failures = [each.at for each in streak.failures if each.error_type != _ABANDON]
    failures += [job.failed_at for job in retrying if job.task == streak.task and job.error_type != RETRY]
    is_idle = now - streak.last_success >= _ONGOING
    return is_idle and len(failures) >= _MIN_FAILURES and streak.last_success - max(failures) < _ONGOING


def failing_task(health: TaskHealth, usual: Usual, now: Micros) -> Problem | None:
    """Report an outage. Warn of retrying or newly failed jobs, unless nearly all recent attempts succeeded."""
    task, recent, outage = health.task, health.activity(RECENT), is_outage(health, usual)
    since = min(now - FAILURE_REPORTED_FOR, health.last_success) if outage else now - FAILURE_REPORTED_FOR
    jobs = [*health.retrying, *(job for job in health.failed if job.failed_at > since)]
    jobs = jobs or list(health.failed[:1] if health.run_failed and outage else ())
    # The history also has the failures of jobs that have since been retried or deleted. A streak does not.
    if recent.succeeded:
        unlisted = recent.failed if health.streak is None else 0
    else:
        unlisted = recent.failed if health.is_polling else recent.errors
    has_failures = jobs or unlisted >= _MIN_FAILURES
    errors = max(recent.errors, len(health.within(RECENT, jobs)))
    works = errors < FAILING_RATE * (errors + recent.succeeded)
    if task == OTHER or not (outage or (has_failures and not works)):
        return None
    text, severity = f"{task} is failing", Severity.of(outage=outage)
    if recent.errors:
        text += f" ({recent.errors:,} of {recent.errors + recent.succeeded:,} attempts in 15 minutes)"
    if not jobs:
        text += "" if recent.succeeded else ", and none has succeeded since"
        return Problem(ProblemKind.FAILING, f"{text}: see the workers' logs", task=task, severity=severity)
    kept = [job for job in jobs if job.id not in health.pruned]
    [(kind, _)] = Counter(job.error_type for job in kept or jobs).most_common(1)
    if not kept:
        text += f": {one_line(public_name(kind)) or 'an error'}; its failed jobs are no longer kept, so see the workers' logs"
        if outage:
            text += f"; this ends when it succeeds, or with rota jobs delete --status failed --task {quote(task)}"
        return Problem(ProblemKind.FAILING, text, len(jobs), task=task, severity=severity)
    sample = max((job for job in kept if job.error_type == kind), key=lambda job: job.failed_at)
    kind, message = public_name(kind), public_name(sample.error)
    error = one_line(message if message.startswith(kind) else f"{kind}: {message}")
    redacted = f"{text}: {one_line(kind) or 'an error'}; see rota jobs show {sample.id}"
    return Problem(
        ProblemKind.FAILING, f"{text}: {error}", len(jobs), task=task, job=sample.id, severity=severity, redacted=redacted
    )


def _without_abandons(jobs: Sequence[FailedJob]) -> int:
    return sum(job.error_type != _ABANDON for job in jobs)


def _is_unusual(failed: int, succeeded: int, usual: float, share: float = 0.0) -> bool:
    """Return whether at least this share of the jobs that usually succeed has failed, and chance does not explain that."""
    jobs = failed + succeeded
    excess = failed - jobs * usual
    return excess >= share * jobs * (1 - usual) and excess > _DEVIATIONS * sqrt(jobs * usual * (1 - usual))
