"""Finds failing and expiring tasks from the history and the retained jobs."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence

from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros
from rota.admin import history
from rota.admin.failures import FailingJobs
from rota.admin.hangs import usual_activity
from rota.model import NEVER, Activity, JobRow, State
from rota.model.context_facts import SCHEDULE
from rota.model.queries import FailedJob
from rota.rules import outages as rules
from rota.rules.hangs import TaskTraits
from rota.rules.health import (
    FAILURE_REPORTED_FOR,
    RECENT,
    Period,
    Problem,
    completed_period,
    expiring_tasks,
    retained_period,
)
from rota.rules.history import MINUTE, floor
from rota.rules.outages import TaskHealth, Usual
from rota.rules.schedules import last_runs
from rota.stores.base import Feature, Store, supports
from rota.stores.fallback import extended
from rota.stores.previews import previews, whole_call

MAX_EXAMINED = 500
"""The most finished jobs of one state that are examined."""
_MAX_USUAL = 10
"""The most tasks whose usual rates are read. The others count as tasks that never fail."""
_NONE = Activity()


def find_outages(
    store: Store, failing: FailingJobs, cancelled: Sequence[JobRow], declared: Mapping[str, TaskTraits], now: Micros
) -> list[Problem]:
    """Return the failing tasks, the one with most jobs first, and then the expiring ones. `cancelled` has the latest first."""
    totals, recorded = usual_activity(store), {RECENT: _activity(store, RECENT, now)}
    failed, retrying = _by_task(failing.failed), _by_task(failing.retrying or ())
    expired = retained_period(0, [], cancelled, MAX_EXAMINED).activity
    troubles = [(job.task, job.finished_at or 0) for job in cancelled if expired.get(job.task, _NONE).expired]
    troubles += [(task, jobs[0].failed_at) for task, jobs in failed.items()]
    if not (
        retrying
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
        return rules.last_success(totals.get(task, _NONE), retained.get(task, 0), retained_since, now)

    tasks = [
        TaskHealth(task, failed.get(task, ()), retrying.get(task, ()), last_success(task), periods)
        for task in sorted({*failed, *retrying, *(task for task, activity in recorded[RECENT].items() if activity.errors)})
    ]
    failed_runs = _tasks_with_failed_runs(store, tasks, now)
    kept = _failed_retentions(store, declared) if len(failing.failed) <= failing.limit else {}
    tasks = [replace(each, run_failed=each.task in failed_runs, keep_failed=kept.get(each.task)) for each in tasks]
    in_doubt = [each for each in tasks if rules.is_outage(each, Usual()) != rules.is_outage(each, rules.WORST_USUAL)]
    usual = {each.task: _usual(store, each.task, totals, now) for each in in_doubt[:_MAX_USUAL]}
    found = filter(None, (rules.failing_task(each, usual.get(each.task, Usual()), now) for each in tasks))
    since_success = {
        task: retained_period(last_success(task) + 1, [], cancelled, MAX_EXAMINED).activity.get(task, _NONE) for task in expired
    }
    return sorted(found, key=lambda each: -each.jobs) + expiring_tasks([*periods[1:], Period(0, since_success)], cancelled)


def _by_task(jobs: Iterable[FailedJob]) -> dict[str, list[FailedJob]]:
    groups: dict[str, list[FailedJob]] = {}
    for job in jobs:
        groups.setdefault(job.task, []).append(job)
    return groups


def _failed_retentions(store: Store, declared: Mapping[str, TaskTraits]) -> dict[str, Micros]:
    """Return how long failed jobs are kept, for the tasks of this app and those that have stored a retention of their own."""
    stored = {task: own[State.FAILED] for task, own in extended(store).retentions().items() if State.FAILED in own}
    return stored | {name: min(task.failed_retention, stored.get(name, NEVER)) for name, task in declared.items()}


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
    schedules = Counter(row.task for row in rows)
    for row in rows:
        health, runs = by_name[row.task], [job for _, job in last_runs(row)]
        if not health.failed:  # with keep_failed=0, only the history has the failure
            if health.activity(RECENT).failed and (row.last_at or 0) > health.last_success:
                found.add(row.task)
        elif schedules[row.task] > 1 and not set(runs).isdisjoint(job.id for job in health.failed):
            # The success of one schedule does not count for another. A run that is missing has been pruned.
            states = {job.id: job.state for job in view.get(runs)}
            if next((states.get(id) for id in runs if id not in states or states[id].final), None) is State.FAILED:
                found.add(row.task)
    return found
