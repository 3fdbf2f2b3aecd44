"""How often and how fast a worker prunes: faster than jobs finish, but never so that claims and heartbeats starve."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from msgspec import json

from rota._utils.clock import SECOND, Micros
from rota.model import NEVER, State
from rota.model.admin import PruneRule, Retention

MIN_INTERVAL = 1.0
MAX_INTERVAL = 60.0
MIN_BATCH = 1_000
MAX_BATCH = 8_000
BATCH_SECONDS = 0.05
"""How long a batch should take. On SQLite, other writers wait for it."""
SWEEP_INTERVAL: Micros = 86_400 * SECOND
"""How often a rule starts again from the oldest job, to find one whose transaction committed after the rule had passed it."""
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


def longest(declared: Sequence[Retention], ages: Mapping[State, Micros]) -> dict[State, Micros]:
    """Return the longest of these retentions for each state that one of them names. The others follow the app's `ages` there.

    >>> longest([{State.FAILED: 3}, {}], {State.FAILED: 60, State.SUCCEEDED: 60})[State.FAILED]
    60
    """
    states = {state: ages.get(state, NEVER) for each in declared for state in each}
    return {state: max(each.get(state, usual) for each in declared) for state, usual in states.items()}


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
