"""A task's streak: its last success and its failures since, which outlast retention and the history's limit on names.

Merging is idempotent and commutative, so workers may write in any order, and repeat a write whose reply was lost.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from msgspec import Struct

from rota._utils.clock import Micros
from rota.model import WorkerRow
from rota.rules.history.rollup import HOUR, MINUTE, RETENTION

MAX_FAILURES = 100
"""The most failures, times of expiries, throttled jobs and schedules' successes that a streak keeps: the latest."""
_MAX_FAILED_RUNS = 20
"""How many failures of scheduled runs it keeps besides, so that a busy task's other failures do not displace them."""
_KEPT_BEFORE_SUCCESS = HOUR + 2 * MINUTE
"""The longest period whose share of failures is judged: an hour, from the start of a minute."""
_THROTTLED_KEPT = 25 * HOUR
"""How long before the last success a throttled job is remembered: more than the longest cooldown."""


class FailureRecord(Struct, frozen=True, gc=False):
    """A job that failed permanently. The error's message is left out, since retention must be able to delete it."""

    id: str
    at: Micros
    error_type: str
    schedule: str | None = None


class Streak(Struct, frozen=True, omit_defaults=True):
    """What workers have recorded about one task."""

    task: str
    queue: str
    """That of its latest attempt."""
    since: Micros
    """The time of the first attempt that was recorded."""
    at: Micros
    """The time of the latest."""
    last_success: Micros = 0
    failures: tuple[FailureRecord, ...] = ()
    """Latest first: those since the last success or in the hour before it, unless someone has retried or deleted the job."""
    expiries: dict[Micros, int] = {}
    """How many jobs have expired since the last success, by time."""
    schedules: dict[str, Micros] = {}
    """The last success of each of its schedules."""
    throttled: dict[str, Micros] = {}
    """When jobs were last throttled, by id. They may have finished since."""
    throttled_since: Micros = 0
    """The earliest known time after the last success at which a job was throttled, or zero."""

    @property
    def failed_runs(self) -> list[FailureRecord]:
        """The failures of scheduled runs whose schedule has no recorded success since."""
        return [each for each in self.failures if each.schedule is not None and each.at > self.schedules.get(each.schedule, 0)]


def merge(parts: Sequence[Streak]) -> Streak:
    """Return the sum of several streaks of one task.

    >>> failed = Streak("pay", "default", 5, 5, failures=(FailureRecord("j1", 5, "OSError"),))
    >>> [len(merge([failed, other]).failures) for other in (failed, Streak("pay", "default", 9, 9, last_success=2 * HOUR))]
    [1, 0]
    """
    latest = max(parts, key=lambda part: part.at)
    success = max(part.last_success for part in parts)
    schedules = dict(sorted((each for part in parts for each in part.schedules.items()), key=lambda each: each[1]))
    expiries = dict(sorted(each for part in parts for each in part.expiries.items() if each[0] > success))
    by_id = {each.id: each for each in sorted((each for part in parts for each in part.failures), key=_order)}
    failures = sorted(by_id.values(), key=_order, reverse=True)
    recent = [each for each in failures if each.at > success - _KEPT_BEFORE_SUCCESS][:MAX_FAILURES]
    runs = [each for each in failures if each.schedule is not None and each.at > schedules.get(each.schedule, 0)]
    throttles = sorted((at, id) for part in parts for id, at in part.throttled.items() if at > success - _THROTTLED_KEPT)
    throttled = {id: at for at, id in throttles}
    throttle_times = [at for at, _ in throttles] + [part.throttled_since for part in parts]
    return Streak(
        latest.task,
        latest.queue,
        min(part.since for part in parts),
        latest.at,
        success,
        tuple(sorted({*recent, *runs[:_MAX_FAILED_RUNS]}, key=_order, reverse=True)),
        dict(list(expiries.items())[-MAX_FAILURES:]),
        dict(sorted(schedules.items(), key=lambda each: each[1])[-MAX_FAILURES:]),
        dict(sorted(throttled.items(), key=lambda each: (each[1], each[0]))[-MAX_FAILURES:]),
        min((at for at in throttle_times if at > success), default=0),
    )


def is_obsolete(streak: Streak, live: Iterable[WorkerRow], now: Micros) -> bool:
    """Return whether a deploy has removed the task, or its last attempt succeeded long ago.

    Only live workers of its queue can show that a task was removed. The hour is for a restart of those that have it.
    """
    if streak.last_success >= streak.at and not streak.failed_runs and now - streak.at > RETENTION[HOUR]:
        return True
    live = list(live)
    is_served = any(worker.serves(streak.queue) for worker in live)
    return now - streak.at > HOUR and is_served and not any(streak.task in worker.tasks for worker in live)


def _order(failure: FailureRecord) -> tuple[Micros, str]:
    return failure.at, failure.id
