"""How a schedule advances: which expression is active, which run is enqueued, and which runs are missed.

A paused schedule is one whose next run is `NEVER`. So a pause is a swap like any other, and workers of all versions obey it.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Container, Iterator
from datetime import timedelta, tzinfo
from functools import lru_cache
from itertools import islice, takewhile

from msgspec import Struct
from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros
from rota.codec.values import brief
from rota.errors import ConfigError
from rota.model import NEVER, ScheduleRow
from rota.model.jobs import NO_MORE_RUNS
from rota.rules.options import UNNAMED
from rota.rules.schedules import cron as cron_rules
from rota.rules.schedules.bounds import split_bounds, start_of
from rota.rules.schedules.cron import Cron
from rota.rules.schedules.intervals import Every, parse_every
from rota.rules.times import in_zone

Timing = Cron | Every

GRACE: Micros = 60 * SECOND
"""A schedule that is less than this far behind enqueues every run. A longer lag means that no worker was running."""
_MIN_RETENTION: Micros = 7 * 86_400 * SECOND
"""The minimum time that a schedule is kept after a run that no worker enqueued."""
MAX_CLOCK_SKEW: Micros = 3 * 3_600 * SECOND
"""A clock that is set back by more than this is treated as corrected, as in Debian's cron, and the schedule restarts."""
_MAX_MISSED_COUNTED = 10_000
"""The most missed runs that are counted in one step."""
_KEPT_RUNS = 5

_every = lru_cache(256)(parse_every)


class Advance(Struct, frozen=True):
    """A schedule's new state, and the time of the run to enqueue with it, if any."""

    row: ScheduleRow
    run_at: Micros | None = None


def timing_of(
    when: str | Timing, *, zone: str | tzinfo = "UTC", name: str = UNNAMED, catch_up: float | timedelta | str = 3600.0
) -> Timing:
    """Return a schedule as it is, or read one from a cron expression or from `@every 90min`. Raises `ConfigError`."""
    if isinstance(when, Cron | Every):
        return when
    if isinstance(when, timedelta | int | float):
        raise ConfigError(f"{brief(when)} is no schedule: pass a cron expression, a Cron, or Every({brief(when)})")
    return parse_every(when, name=name, catch_up=catch_up) or Cron(when, zone=zone, name=name, catch_up=catch_up)


def advance(
    task: str, cron: Timing, row: ScheduleRow | None, worker: str, alive: Container[str], now: Micros
) -> Advance | None:
    """Return the next step for a worker that declares this schedule and read this row, or `None` if nothing is due.

    An expression stays active for all workers while the worker that activated it is in `alive`, so that old and new code do not
    alternate. A new expression takes effect from now, once the old one has no runs due.
    """
    if row is None:
        return Advance(new_schedule(task, cron, worker, now))
    if row.next_at > now and differs(cron, row) and row.worker not in alive:
        return Advance(retimed(row, cron, worker, now))
    return next_step(row, cron.catch_up, now)


def next_step(row: ScheduleRow, catch_up: Micros, now: Micros) -> Advance | None:
    """Return the next step of a schedule, declared or stored, or `None` if it has none yet."""
    if clock_was_corrected(row, now) and not row.paused:
        return Advance(
            _advanced_to(ScheduleRow(row.task, row.name, row.cron, row.zone, row.worker, now, now, now), catch_up, now)
        )
    if row.next_at > now:
        return None
    run_at = _latest_run(row, now) if overdue(row, now) else row.next_at
    advanced = _advanced_to(row, catch_up, run_at)
    missed = row.missed + _runs_before(row, run_at)
    if now - run_at > max(catch_up, GRACE):
        return Advance(replace(advanced, missed=missed + 1))
    return Advance(replace(advanced, missed=missed, last_at=run_at), run_at)


def new_schedule(task: str, cron: Timing, worker: str, now: Micros) -> ScheduleRow:
    """Return a schedule that starts now. If its first run alone has passed, that run is late like any other.

    Several past runs are never enqueued, because a schedule that was deleted and is saved again has had them. They count as
    missed if the first is within `catch_up`. An older `start` only sets the times of the runs to come.
    """
    row = _starting_after(task, cron, worker, now)
    if (start := start_of(cron.expression)) is None or start > now:
        return row
    late = _advanced_to(row, cron.catch_up, start - 1)
    if _next_run(late, late.next_at) > now:
        return late
    return replace(row, missed=_due_runs(late, now)) if now - late.next_at <= max(cron.catch_up, GRACE) else row


def _starting_after(task: str, cron: Timing, worker: str, time: Micros) -> ScheduleRow:
    row = ScheduleRow(task, cron.name, cron.expression, cron.zone, worker, settled_at=time, next_at=time, keep_until=time)
    return _advanced_to(row, cron.catch_up, time)


def retimed(row: ScheduleRow, cron: Timing, worker: str, now: Micros, *, may_start_late: bool = True) -> ScheduleRow:
    """Return the schedule with another expression, which counts from now. It keeps its past runs and its pause.

    If only its end has moved, it also keeps its next run, and an interval its phase. Otherwise its due runs count as missed.
    With `may_start_late`, a new start is treated as that of a `new_schedule`. Otherwise only a run that has just become due is.
    """
    if _without_end(row.cron, row.zone) == _without_end(cron.expression, cron.zone) and not clock_was_corrected(row, now):
        moved = replace(row, cron=cron.expression, worker=worker)
        if row.ended:
            return resumed(paused(moved), cron.catch_up, now)
        return moved if row.paused else _advanced_to(moved, cron.catch_up, row.settled_at)
    restart_at = _restart_at(row, now)
    fresh = _starting_after(row.task, cron, worker, restart_at)
    start = start_of(cron.expression)
    if start is not None and start != start_of(row.cron) and start > (row.last_at or 0):
        anew = new_schedule(row.task, cron, worker, restart_at)
        if anew.next_at > now - GRACE or (may_start_late and not _has_same_local_start(row, cron.zone, start)):
            fresh = anew
    fresh = replace(fresh, last_at=row.last_at, missed=fresh.missed + row.missed + _due_runs(row, now), runs=row.runs)
    return paused(fresh) if row.paused else fresh


def _has_same_local_start(row: ScheduleRow, zone: str, start: Micros) -> bool:
    old = start_of(row.cron)
    return old is not None and in_zone(start, zone).replace(tzinfo=None) == in_zone(old, row.zone).replace(tzinfo=None)


def _due_runs(row: ScheduleRow, now: Micros) -> int:
    try:
        return _runs_before(row, now + 1) if row.next_at <= now else 0
    except ConfigError:  # this process lacks its time zone, but may replace it
        return 1


def _without_end(expression: str, zone: str) -> tuple[object, ...]:
    return *split_bounds(expression)[:2], zone


def paused(row: ScheduleRow) -> ScheduleRow:
    return replace(row, next_at=NEVER, keep_until=NEVER)


def paused_at(row: ScheduleRow, now: Micros) -> ScheduleRow:
    """Return the schedule as an operator's pause leaves it: the runs that were due before the pause count as missed."""
    return paused(replace(row, missed=row.missed + _due_runs(row, now)))


def resumed(row: ScheduleRow, catch_up: Micros, now: Micros) -> ScheduleRow:
    """Return the schedule with its first run after now. The runs during the pause are neither enqueued nor missed."""
    if not row.paused:
        return row
    until = _restart_at(row, now)
    if (every := _every(row.cron)) is not None and every.start is None:  # `settled_at` anchors its runs
        until -= (until - row.settled_at) % every.interval
    return _advanced_to(replace(row, settled_at=until), catch_up, until)


def with_run(row: ScheduleRow, run_at: Micros, job: str) -> ScheduleRow:
    """Return the schedule with this job as that of its latest run."""
    return replace(row, runs=" ".join([f"{run_at}:{job}", *row.runs.split()][:_KEPT_RUNS]))


def last_runs(row: ScheduleRow) -> list[tuple[Micros, str]]:
    """Return the time and the job id of the last runs, latest first."""
    return [(int(at), job) for at, _, job in (run.partition(":") for run in row.runs.split())]


def run_times(row: ScheduleRow, after: Micros) -> Iterator[Micros]:
    """Yield a schedule's run times after `after`. Raises `ConfigError` if this process cannot read its expression or zone."""
    every = _every(row.cron)
    return cron_rules.run_times(row.cron, row.zone, after) if every is None else every.run_times(row.settled_at, after)


def differs(cron: Timing, row: ScheduleRow) -> bool:
    """Return whether the active expression or time zone differs from the declared one."""
    return (cron.expression, cron.zone) != (row.cron, row.zone)


def overdue(row: ScheduleRow, now: Micros) -> bool:
    """Return whether a run has been due for so long that no worker can be handling the schedule."""
    return now - row.next_at >= GRACE


def clock_was_corrected(row: ScheduleRow, now: Micros) -> bool:
    """Return whether the schedule was last advanced by a clock that was far ahead."""
    return row.settled_at > now + MAX_CLOCK_SKEW


def _restart_at(row: ScheduleRow, now: Micros) -> Micros:
    """Return the time after which a schedule continues. A clock that is slightly behind must not repeat a run."""
    return now if clock_was_corrected(row, now) else max(row.settled_at, now)


def _advanced_to(row: ScheduleRow, catch_up: Micros, until: Micros) -> ScheduleRow:
    next_at = _next_run(row, until)
    keep_until = NEVER if next_at == NO_MORE_RUNS else next_at + max(catch_up, _MIN_RETENTION)
    return replace(row, settled_at=until, next_at=next_at, keep_until=keep_until)


def _latest_run(row: ScheduleRow, now: Micros) -> Micros:
    """Return the latest run that is due. Uses binary search, because there may be millions."""
    if _next_run(row, row.next_at) > now:
        return row.next_at
    seconds = range(row.next_at, now + 1, SECOND)
    return seconds[bisect_right(seconds, now, key=lambda second: _next_run(row, second))]


def _runs_before(row: ScheduleRow, run_at: Micros) -> int:
    """Count the due runs before `run_at`."""
    if run_at == row.next_at:
        return 0
    due = islice(run_times(row, row.next_at - 1), _MAX_MISSED_COUNTED)
    return sum(1 for _ in takewhile(lambda each: each < run_at, due))


def _next_run(row: ScheduleRow, after: Micros) -> Micros:
    return next(run_times(row, after), NO_MORE_RUNS)
