"""Which periods a worker prunes by, and how fast: faster than jobs finish, but never so that claims and heartbeats starve."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from msgspec import json

from rota._utils.clock import SECOND, Micros
from rota.model import FINAL, NEVER, State, WorkerRow
from rota.model.admin import PruneRule, Retention

MIN_INTERVAL = 1.0
MAX_INTERVAL = 60.0
MIN_BATCH = 1_000
MAX_BATCH = 8_000
BATCH_SECONDS = 0.05
"""How long a batch should take. On SQLite, other writers wait for it."""
SWEEP_INTERVAL: Micros = 86_400 * SECOND
"""How often a rule starts again from the oldest job, to find one whose transaction committed after the rule had passed it."""
_FOREVER: Retention = dict.fromkeys(sorted(FINAL), NEVER)
_REST_FACTOR = 20
_ZERO_RETENTION: Micros = 60 * SECOND
"""Retention for states that are configured not to be kept: until well after their worker's next heartbeat."""
_MIN_SUCCEEDED_RETENTION: Micros = 3 * SECOND
"""Three heartbeats of a worker that runs jobs."""


def retention(ages: Mapping[State, Micros]) -> dict[State, Micros]:
    """Return the retention that a worker applies.

    A job that finished in its own transaction is stored whatever the retention, and must stay until its worker has seen it.
    """
    applied = {state: age or _ZERO_RETENTION for state, age in ages.items()}
    if State.SUCCEEDED in applied:
        applied[State.SUCCEEDED] = max(applied[State.SUCCEEDED], _MIN_SUCCEEDED_RETENTION)
    return applied


def with_own_states(ages: Mapping[State, Micros], own: Iterable[Retention]) -> dict[State, Micros]:
    """Add the states that the app keeps forever and a task does not, so that pruning covers them."""
    return dict(ages) | {state: NEVER for each in own for state, age in each.items() if age != NEVER and state not in ages}


def longest(*retentions: Retention) -> dict[State, Micros]:
    """Return the longest period for each state that one of these retentions names.

    >>> longest({State.FAILED: 3}, {}, {State.FAILED: 60})[State.FAILED]
    60
    """
    found: dict[State, Micros] = {}
    for each in retentions:
        for state, age in each.items():
            found[state] = max(age, found.get(state, 0))
    return found


def longest_own(
    task: str, own: Retention, app: Retention, stored: Retention, workers: Sequence[WorkerRow]
) -> dict[State, Micros]:
    """Return what to store as a task's own retention: the longest that is in force here or in these workers of the task.

    A worker that does not report its app's retention corrects the `stored` one itself, so that one stands for it.
    """
    named = set(own)
    applied = [{**app, **own}]
    for worker in workers:
        declared = worker.retentions.get(task, {})
        usual = worker.app_retention or {**_FOREVER, **stored}
        named.update(declared)
        applied.append(usual | declared)
    return {state: age for state, age in longest(*applied).items() if state in named}


def of_apps(
    tasks: Iterable[str], app: Retention, stored: Mapping[str, Retention], live: Sequence[WorkerRow]
) -> dict[str, Retention]:
    """Return what to store for the tasks of an app: the longest retention of it and of the apps of their live workers.

    Nothing becomes shorter beside a worker that does not report its app's retention.
    """
    found = dict.fromkeys(tasks, app)
    for other, known in _tasks_by_retention(live, app):
        for task in known & found.keys():
            found[task] = longest(found[task], other or stored.get(task, {}))
    return found


def in_force(
    app: Retention,
    own: Mapping[str, Retention],
    apps: Mapping[str, Retention],
    live: Sequence[WorkerRow],
    *,
    spare_unknown: bool = False,
) -> tuple[dict[State, Micros], dict[str, Retention]]:
    """Return the ages by which a worker or a purge of `app` prunes, and the retentions of the tasks that differ from them.

    A task's `own` retention wins. Otherwise its jobs stay while this app, the task's stored one in `apps`, or that of a live
    worker of the task keeps them. A task with nothing stored may belong to any live worker's app.
    With `spare_unknown`, the jobs of such a task always stay.
    A worker that does not report its app's retention is left to prune its jobs itself.
    """
    usual = _FOREVER if spare_unknown else app
    by_task = {task: app if stored == app else longest(app, stored) for task, stored in apps.items()}
    for other, known in _tasks_by_retention(live, app):
        usual = longest(usual, other or _FOREVER)
        for task in known & by_task.keys():
            by_task[task] = longest(by_task[task], other or _FOREVER)
    # Only the differences are listed, because a state without any is pruned without reading the tasks of its jobs.
    differing = dict(own)
    for task, kept in by_task.items():
        if kept != usual:
            differences = {state: age for state, age in kept.items() if age != usual[state]}
            differing[task] = {**differences, **own.get(task, {})}
    ages = {state: age for state, age in usual.items() if age != NEVER}
    return with_own_states(ages, differing.values()), differing


def _tasks_by_retention(workers: Sequence[WorkerRow], app: Retention) -> list[tuple[Retention | None, set[str]]]:
    """Return each `app_retention` of these workers other than `app`, with the tasks of the workers that have it."""
    groups: dict[bytes, tuple[Retention | None, set[str]]] = {}
    for worker in workers:
        if worker.app_retention != app:
            _, tasks = groups.setdefault(json.encode(worker.app_retention), (worker.app_retention, set()))
            tasks.update(worker.tasks)
    return list(groups.values())


def rules(ages: Mapping[State, Micros], own: Mapping[str, Retention]) -> dict[str, PruneRule]:
    """Return a rule for each retention in these states, under a name that changes with it. Tasks' own win over `ages`.

    >>> found = rules({State.FAILED: 5 * SECOND}, {"a": {State.FAILED: NEVER}, "b": {State.FAILED: 9 * SECOND}})
    >>> [(rule.age // SECOND, rule.tasks, rule.others) for rule in found.values()]
    [(5, ('a', 'b'), True), (9, ('b',), False)]
    """
    from hashlib import sha256  # imported late: it loads megabytes of OpenSSL

    found = []
    for state, age in ages.items():
        by_task = {task: retention(own[task])[state] for task in sorted(own) if state in own[task]}
        found.append(PruneRule(state, age, tuple(by_task), others=True))
        found += (
            PruneRule(state, each, tuple(task for task in by_task if by_task[task] == each)) for each in {*by_task.values()}
        )
    return {sha256(json.encode(rule)).hexdigest()[:24]: rule for rule in found if rule.age != NEVER}


def interval(ages: Mapping[State, Micros]) -> float:
    """Return the seconds between prunes: a tenth of the shortest retention, so that the store's size varies by a tenth."""
    return max(MIN_INTERVAL, min([MAX_INTERVAL, *(age / SECOND / 10 for age in ages.values() if age)]))


def next_batch(batch: int, took: float) -> int:
    """Return the size of the batch that follows a full one which took `took` seconds."""
    fitting = int(batch * BATCH_SECONDS / took) if took > 0 else MAX_BATCH
    return max(MIN_BATCH, min(fitting, 2 * batch, MAX_BATCH))


def rest(ages: Mapping[State, Micros], took: float) -> float:
    """Return the seconds until the next prune, after a last batch which took `took` seconds.

    That batch is slow while an old snapshot keeps the index entries of the pruned jobs, because it reads them all.
    """
    return max(interval(ages), min(_REST_FACTOR * took, MAX_INTERVAL))


def pause(took: float) -> float:
    """Return the seconds for which to leave the store to others after a full batch which took `took` seconds."""
    return took / 4
