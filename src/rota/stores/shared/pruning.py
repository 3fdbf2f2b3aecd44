"""Prunes finished jobs, each by the retention of its task or else by that of the app."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from rota._utils.clock import Micros
from rota.model import State
from rota.model.admin import PrunePosition, Retention
from rota.rules import retention
from rota.rules.options import MAX_INT32
from rota.stores.base import Store
from rota.stores.fallback import extended

Ages = Mapping[State, Micros]


def prune(
    store: Store,
    ages: Ages,
    limit: int,
    now: Micros | None,
    own: Mapping[str, Retention],
    out_of_time: Callable[[], bool] | None = None,
) -> dict[State, int]:
    """Like `Store.prune`, but `own` has the retentions of single tasks, which override `ages`.

    Stepping over the kept jobs can take long. Once `out_of_time` returns true, this function saves its position and returns.
    """
    shared, by_task = _split(ages, own)
    deleted = dict.fromkeys(ages, 0) | store.prune(shared, limit, now)
    if by_task:
        _apply(store, by_task, own, deleted, limit, now, dry_run=False, out_of_time=out_of_time)
    return deleted


def prunable(store: Store, ages: Ages, now: Micros | None, own: Mapping[str, Retention]) -> dict[State, int]:
    """Count the jobs that `prune` would delete if it had no `limit`."""
    shared, by_task = _split(ages, own)
    counts = dict.fromkeys(ages, 0) | store.prunable(shared, now)
    if by_task:
        _apply(store, by_task, own, counts, MAX_INT32, now, dry_run=True)
    return counts


def _split(ages: Ages, own: Mapping[str, Retention]) -> tuple[Ages, Ages]:
    """Split `ages` in two: the states for which no task has its own retention, and the states for which some task has."""
    shared = {state: age for state, age in ages.items() if not any(state in each for each in own.values())}
    by_task = {state: ages[state] for state in ages.keys() - shared.keys()}
    return shared, by_task


def _apply(
    store: Store,
    ages: Ages,
    own: Mapping[str, Retention],
    counts: dict[State, int],
    limit: int,
    now: Micros | None,
    dry_run: bool,
    out_of_time: Callable[[], bool] | None = None,
) -> None:
    """Apply the prune rules of these states, and add the numbers of jobs to `counts`, until `counts` sum to `limit`."""
    pruner = extended(store)
    current = store.vitals().now if now is None else now
    stored = pruner.prune_positions()
    # A rule continues from its saved position, but starts from the oldest job again once per sweep interval.
    positions = {name: each for name, each in stored.items() if 0 <= current - each.began < retention.SWEEP_INTERVAL}
    rules = retention.rules(ages, own)
    start = PrunePosition(0, current)
    # The rule that has waited longest goes first. The sort key is when the jobs at the rule's position became old enough to
    # prune.
    for name in sorted(rules, key=lambda name: positions.get(name, start).finished_at + rules[name].age):
        if (left := limit - sum(counts.values())) <= 0:
            break
        position = positions.get(name, start)
        count, reached = pruner.prune_tasks(
            rules[name], position.finished_at, left, now, dry_run=dry_run, out_of_time=out_of_time
        )
        counts[rules[name].state] += count
        if reached != position.finished_at:
            positions[name] = PrunePosition(reached, position.began)
    if positions != stored and not dry_run:
        pruner.save_prune_positions(positions)
