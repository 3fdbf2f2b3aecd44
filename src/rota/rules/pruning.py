"""How often and how fast a worker prunes: faster than jobs finish, but never so that claims and heartbeats starve."""

from __future__ import annotations

from collections.abc import Mapping

from rota._utils.clock import SECOND, Micros
from rota.model import State

MIN_INTERVAL = 1.0
MAX_INTERVAL = 60.0
MIN_BATCH = 1_000
MAX_BATCH = 8_000
BATCH_SECONDS = 0.05
"""How long a batch should take. On SQLite, other writers wait for it."""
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
