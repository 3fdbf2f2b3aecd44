"""Prunes the jobs of some tasks only, in transactions that each pass a bounded number of other jobs."""

from __future__ import annotations

from functools import partial

from rota._utils.clock import Micros
from rota.model.admin import PruneRule
from rota.stores.sql import transitions
from rota.stores.sql.database import Database

_WINDOW = 10_000
"""About the most jobs that one query examines."""


def prune_tasks(
    database: Database, rule: PruneRule, since: Micros, limit: int, now: Micros | None, dry_run: bool
) -> tuple[int, Micros]:
    """Implement `ExtendedStore.prune_tasks`."""
    total = 0
    terms = {"state": rule.state.value, "age": rule.age, "names": list(rule.tasks), "others": rule.others, "now": now}
    while total < limit:
        [(until, examined)] = database.read("prune_window", terms | {"since": since, "limit": _WINDOW})
        if not examined:
            break
        params = terms | {"since": since, "until": until, "limit": limit - total}
        if (found := database.read("count_in_window", params)[0][0]) and not dry_run:
            prune = partial(transitions.prune, params=params, query="prunable_in_window")
            times = database.transaction(prune, index_scans=True)
            if len(times) < found:  # the limit is reached, or another process is deleting the rest
                return total + len(times), max(times) if total + len(times) == limit else since
        total, since = total + found, until + 1
        if examined < _WINDOW:
            break
    return min(total, limit), since
