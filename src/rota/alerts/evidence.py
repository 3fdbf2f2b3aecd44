"""Reads what shows whether the problem of an alert has ended."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from rota._utils.clock import Micros
from rota.admin.counts import unfinished_counts
from rota.admin.failures import read_retrying
from rota.admin.health import MAX_DUE
from rota.admin.schedules import due_stored
from rota.rules.alerts import Finding
from rota.rules.health import Problem, ProblemKind
from rota.rules.outages import is_idle_after_failures
from rota.rules.schedules import overdue
from rota.rules.unjudged import Evidence, is_unjudged
from rota.stores.base import Store
from rota.stores.fallback import extended
from rota.stores.previews import previews
from rota.stores.shared.streaks import read_streaks


def unjudged(store: Store, findings: Sequence[Finding], problems: Sequence[Problem], now: Micros | None) -> list[Finding]:
    """Return those of an earlier round's findings whose problem may still exist. Reads nothing if all were found again."""
    found = {(each.identity, each.severity) for each in problems}
    if not (missing := [each for each in findings if (each.identity, each.severity) not in found]):
        return []
    current = store.vitals().now if now is None else now
    heads = [each.job for each in missing if each.name == ProblemKind.SEQUENCE and each.job]
    evidence = Evidence(
        current,
        problems,
        unfinished_counts(store, current),
        [worker for worker in store.workers() if worker.lease_until > current and not worker.crashed],
        store.paused(current).queues,
        extended(store).sealed() is not None,
        {job.id for job in previews(store).get(heads) if job.halted} if heads else (),
        _overdue_tasks(store, current) if any(each.name == ProblemKind.SCHEDULE for each in missing) else (),
        _idle_tasks(store, {each.task for each in missing if each.name == ProblemKind.FAILING}, current),
    )
    return [each for each in missing if is_unjudged(each, evidence)]


def _overdue_tasks(store: Store, now: Micros) -> set[str]:
    return {each.job.task for each in due_stored(store, MAX_DUE, now) if overdue(each.state, now)}


def _idle_tasks(store: Store, tasks: Collection[str], now: Micros) -> set[str]:
    if not tasks:
        return set()
    streaks, retrying = read_streaks(store), read_retrying(store) or ()
    return {task for task in tasks if task in streaks and is_idle_after_failures(streaks[task], retrying, now)}
