"""Reads what shows whether the problem of an alert has ended."""

from __future__ import annotations

from collections.abc import Sequence

from rota._utils.clock import Micros
from rota.admin.counts import unfinished_counts
from rota.rules.alerts import Finding
from rota.rules.health import Problem, ProblemKind
from rota.rules.unjudged import Evidence, is_unjudged
from rota.stores.base import Store
from rota.stores.fallback import extended
from rota.stores.previews import previews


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
    )
    return [each for each in missing if is_unjudged(each, evidence)]
