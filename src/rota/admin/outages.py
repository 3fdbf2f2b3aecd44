"""Finds failing and expiring tasks from their streaks, the history and the retained jobs."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence

from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros
from rota.admin import history
from rota.admin.failures import FailingJobs
from rota.admin.hangs import usual_activity
from rota.model import Activity, JobRow, State
from rota.model.context_facts import SCHEDULE
from rota.model.queries import FailedJob
from rota.rules import outages as rules
from rota.rules.health import (
    FAILURE_REPORTED_FOR,
    RECENT,
    Period,
    Problem,
    completed_period,
    expiring_tasks,
    retained_period,
)
from rota.rules.history import MINUTE, OTHER, floor
from rota.rules.outages import TaskHealth, Usual
from rota.rules.schedules import last_runs
from rota.rules.streaks import Streak
from rota.stores.base import Feature, Store, supports
from rota.stores.fallback import extended
from rota.stores.previews import previews, whole_call

MAX_EXAMINED = 500
"""The most finished jobs of one state that are examined."""
_MAX_USUAL = 10
"""The most tasks whose usual rates are read. The others count as tasks that never fail."""
_NONE = Activity()


def find_outages(
    store: Store, failing: FailingJobs, cancelled: Sequence[JobRow], streaks: Mapping[str, Streak], now: Micros
) -> list[Problem]:
    """Return the failing tasks, the one with most jobs first, and then the expiring ones. `cancelled` has the latest first."""
    totals, recorded = usual_activity(store), {RECENT: _activity(store, RECENT, now)}
    waiting = failing.retrying or ()
    polling = {job.task for job in waiting if job.error_type == rules.RETRY}
    retrying = _by_task(job for job in waiting if job.error_type != rules.RETRY)
    listed = {job.id for job in (*failing.failed, *waiting)}
    pruned = {
        each.id: FailedJob(each.id, task, streak.queue, each.at, each.error_type, "")
        for task, streak in streaks.items()
        for each in streak.failures
        if each.id not in listed
    }
    failed = _by_task(sorted([*failing.failed, *pruned.values()], key=lambda job: -job.failed_at))
    troubles = [(job.task, job.finished_at or 0) for job in cancelled if job.expired]
    troubles += [(task, max(streak.expiries)) for task, streak in streaks.items() if streak.expiries]
    expired = {task for task, _ in troubles}
    troubles += [(task, jobs[0].failed_at) for task, jobs in failed.items()]
    if not (
        retrying
        or any(streak.failed_runs for streak in streaks.values())
        or any(activity.errors or activity.expired for activity in recorded[RECENT].values())
        or any(at > min(totals.get(task, _NONE).last_success, now - FAILURE_REPORTED_FOR) for task, at in troubles)
    ):
        return []
    succeeded = previews(store).latest(State.SUCCEEDED, MAX_EXAMINED)
    recorded |= {span: _activity(store, span, now) for span in rules.SPANS if span != RECENT}
    periods = [_period(now - span, recorded[span], succeeded, cancelled) for span in rules.SPANS]
    retained = {job.task: job.finished_at or 0 for job in reversed(succeeded)}
    oldest = (succeeded[-1].finished_at or 0) if succeeded else now
    retained_since = oldest if len(succeeded) >= MAX_EXAMINED else min(oldest, now - FAILURE_REPORTED_FOR)

    def last_success(task: str) -> Micros:
        return rules.last_success(streaks.get(task), totals.get(task, _NONE), retained.get(task, 0), retained_since, now)

    # The history has no figures for a task beyond its limit on names.
    unnamed = [retained_period(now - span, succeeded, cancelled, MAX_EXAMINED) for span in rules.SPANS]
    tasks = [
        TaskHealth(
            task,
            failed.get(task, ()),
            retrying.get(task, ()),
            last_success(task),
            unnamed if OTHER in totals and task not in totals else periods,
            streak=streaks.get(task),
            pruned=pruned,
            is_polling=task in polling,
        )
        for task in sorted({*failed, *retrying, *(task for task, activity in recorded[RECENT].items() if activity.errors)})
    ]
    failed_runs = _tasks_with_failed_runs(store, tasks, now)
    tasks = [replace(each, run_failed=each.task in failed_runs) for each in tasks]
    in_doubt = [each for each in tasks if rules.is_outage(each, Usual()) != rules.is_outage(each, rules.WORST_USUAL)]
    usual = {each.task: _usual(store, each.task, totals, now) for each in in_doubt[:_MAX_USUAL]}
    found = filter(None, (rules.failing_task(each, usual.get(each.task, Usual()), now) for each in tasks))
    since_success = {task: _expired_since(last_success(task), task, streaks.get(task), cancelled) for task in expired}
    return sorted(found, key=lambda each: -each.jobs) + expiring_tasks([*periods[1:], Period(0, since_success)], cancelled)


def _by_task(jobs: Iterable[FailedJob]) -> dict[str, list[FailedJob]]:
    groups: dict[str, list[FailedJob]] = {}
    for job in jobs:
        groups.setdefault(job.task, []).append(job)
    return groups


def _expired_since(since: Micros, task: str, streak: Streak | None, cancelled: Sequence[JobRow]) -> Activity:
    retained = sum(job.task == task and job.expired and (job.finished_at or 0) > since for job in cancelled)
    recorded = 0 if streak is None else sum(jobs for at, jobs in streak.expiries.items() if at > since)
    return Activity(expired=max(retained, recorded))


def _activity(store: Store, span: Micros, now: Micros) -> dict[str, Activity]:
    summaries = history.summaries(store, "task", span / SECOND, None, None, now) if supports(store, Feature.HISTORY) else []
    return {each.name: each.activity for each in summaries}


def _period(
    since: Micros, recorded: Mapping[str, Activity], succeeded: Sequence[JobRow], cancelled: Sequence[JobRow]
) -> Period:
    """Return what has happened since then. Retained jobs fill in for a history that lags or is switched off."""
    retained = retained_period(since, succeeded, cancelled, MAX_EXAMINED)
    return completed_period(floor(since, MINUTE), recorded, retained) if recorded else retained


def _usual(store: Store, task: str, totals: Mapping[str, Activity], now: Micros) -> Usual:
    if not totals.get(task, _NONE).succeeded:
        return Usual()
    points = history.series(store, rules.USUAL_LOOKBACK / SECOND, "minute", None, task, now).points
    return rules.usual_rates(totals[task], [point.activity for point in points])


def _tasks_with_failed_runs(store: Store, tasks: Sequence[TaskHealth], now: Micros) -> set[str]:
    """Return the tasks with a scheduled run that has failed permanently, and that has not succeeded since."""
    view = previews(store)
    latest = [each.failed[0].id for each in tasks if each.failed and each.failed[0].failed_at > each.last_success]
    found = {job.task for job in view.get(latest[:MAX_EXAMINED]) if SCHEDULE.read(whole_call(view, job).context)}
    by_name = {each.task: each for each in tasks}
    rows = [row for row in store.schedules(now)[1] if row.task in by_name]
    # The failure of a pruned run counts only while its schedule exists.
    unrecovered = {
        (each.task, run.schedule or "")
        for each in tasks
        for run in (each.streak.failed_runs if each.streak else ())
        if run.at > each.last_success
    }
    declared = {(row.task, row.name) for row in rows}
    found |= {task for task, _ in unrecovered & declared}
    if others := sorted(unrecovered - declared):
        found |= {each.job.task for each in extended(store).stored_schedules(others[:MAX_EXAMINED])}
    schedules = Counter(row.task for row in rows)
    for row in rows:
        health, runs = by_name[row.task], [job for _, job in last_runs(row)]
        success = 0 if health.streak is None else health.streak.schedules.get(row.name, 0)
        failures = {job.id for job in health.failed if job.id in runs and job.failed_at > success}
        # Another job of the task makes up for one failed run, unless it may be that of another schedule.
        if len(failures) > (schedules[row.task] == 1):
            # A missing run that has no recorded failure was pruned after a success that may not be recorded.
            states = {job.id: job.state for job in view.get(runs)}
            if next((id for id in runs if id not in states or states[id].final), None) in failures:
                found.add(row.task)
    return found
