"""`pruning`: finished jobs that are still stored long after their retention."""

from __future__ import annotations

from collections.abc import Mapping

from rota._utils.clock import SECOND, Micros
from rota.admin.health.problems.kinds import Problem, ProblemKind, Severity
from rota.model import NEVER, State
from rota.stores.base import Store
from rota.stores.fallback import extended

_GRACE: Micros = 36 * 3_600 * SECOND
"""Longer than the time between the runs of a daily burst worker."""


def unpruned_jobs(store: Store, ages: Mapping[State, Micros]) -> list[Problem]:
    """Report the jobs that are far past the longest retention that the app or any task has for their state."""
    own = extended(store).retentions().values()
    longest = {state: max([age, *(each.get(state, 0) for each in own)]) for state, age in ages.items()}
    count = sum(store.prunable({state: age + _GRACE for state, age in longest.items() if age != NEVER}).values())
    if not count:
        return []
    text = "finished jobs are over a day past their retention, so the store grows: run a worker for longer, or `rota purge`"
    return [Problem(ProblemKind.PRUNING, text, count, severity=Severity.WARNING)]
