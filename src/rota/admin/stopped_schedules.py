"""Finds the schedules that a hung or endlessly retried job has stopped."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from rota._utils.clock import Micros
from rota.model import Count, Filter, JobRow, ScheduleKey, State
from rota.model.context_facts import SCHEDULE
from rota.rules.health import Problem
from rota.rules.pauses import is_paused
from rota.rules.schedules import last_runs
from rota.rules.stopped_schedules import has_stopped, is_lingering, stopped_schedule
from rota.rules.streaks import Streak
from rota.stores.base import Store
from rota.stores.fallback import extended
from rota.stores.previews import previews, whole_call

_MAX_EXAMINED = 50
"""The most jobs that get reads of their own, and the most that are read of one task."""


def find_stopped_schedules(
    store: Store,
    hung: Sequence[JobRow],
    retrying: Sequence[JobRow],
    counts: Sequence[Count],
    streaks: Mapping[str, Streak],
    now: Micros,
) -> list[Problem]:
    """Return one problem for each schedule, declared or stored, that one of these jobs or a snoozing one has stopped."""
    sleeping = {count.task for count in counts if count.state is State.SCHEDULED}
    if not (hung or retrying or sleeping):
        return []
    view, declared = previews(store), {(row.task, row.name): row for row in store.schedules(now)[1]}
    scheduled = {task for task, _ in declared} | {task for task, streak in streaks.items() if streak.schedules}
    waiting = list(retrying)
    for task in sorted(sleeping & scheduled)[:_MAX_EXAMINED]:
        waiting += view.find(Filter((State.SCHEDULED,), task=task), _MAX_EXAMINED)
    lingering = [job for job in waiting if is_lingering(job, now)]
    paused = store.paused(now).queues if lingering else frozenset()
    lingering = [job for job in lingering if not is_paused(Count(job.queue, job.task, job.state, 1, job.due), paused)]
    suspects: dict[ScheduleKey, tuple[JobRow, Micros, bool]] = {}
    for job in sorted([*hung, *lingering], key=lambda job: (job.task not in scheduled, job.id))[:_MAX_EXAMINED]:
        if (run := SCHEDULE.read(whole_call(view, job).context)) is not None:
            suspects.setdefault((job.task, run[0]), (job, run[1], True))
        elif job.key is not None:  # a job that was enqueued by hand may hold the key of its task's schedule
            for key in (key for key in declared if key[0] == job.task):
                suspects.setdefault(key, (job, job.created_at, False))
    others = [key for key in suspects if key not in declared]
    rows = declared | {each.key: each.state for each in (extended(store).stored_schedules(others) if others else ())}
    found = []
    for key, (job, since, is_run) in suspects.items():
        if (row := rows.get(key)) is None or not (ids := [id for _, id in last_runs(row)]):
            continue
        states, streak = {each.id: each.state for each in view.get(ids)}, streaks.get(job.task)
        if not is_run and (streak is None or any(at > since and id in states for at, id in last_runs(row))):
            continue
        success = 0 if streak is None else streak.schedules.get(row.name, 0) if is_run else streak.last_success
        if has_stopped(row, job, since, states, success):
            found.append(stopped_schedule(row, job, since, now))
    return found
