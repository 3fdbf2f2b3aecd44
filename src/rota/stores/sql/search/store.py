"""Counts finished jobs and scans jobs in a SQL database, at a bounded cost."""

from __future__ import annotations

from collections.abc import Iterator

from rota._utils.clock import Micros
from rota.errors import StoreError, StoreUnavailable
from rota.model import FINAL, Count, Filter, State
from rota.stores.sql import rows
from rota.stores.sql.database import Database

_FIRST_STEP = 500
"""Jobs examined in the first step of a scan. Each further step is four times as large."""
_MAX_STEP = 8_000
_MIN_ID = "00000000-0000-0000-0000-000000000000"
_MAX_ID = "ffffffff-ffff-ffff-ffff-ffffffffffff"
_OLDEST_SAMPLE = 200
"""How many of the earliest finished jobs in each state are read to estimate the oldest due time."""


def finished_counts(database: Database) -> list[Count]:
    try:
        counters = database.read("finished_counts", {})
    except StoreUnavailable:
        raise
    except StoreError:  # a database role may have been granted only the tables of an earlier schema
        return [count for count in map(rows.count, database.read("counts", {})) if count.state in FINAL]
    # A counter keeps its earliest due time when that job is pruned, so the oldest remaining jobs correct it.
    sampled: dict[tuple[str, str, str], Micros] = {}
    earliest: dict[str, Micros] = {}
    for state in {row[2] for row in counters}:
        for queue, task, stored in database.read("earliest_finished", {"state": state, "limit": _OLDEST_SAMPLE}):
            sampled[queue, task, state] = due = rows.number(stored)
            earliest[state] = min(due, earliest[state]) if state in earliest else due
    return [
        Count(queue, task, State(state), jobs, max(due, sampled.get((queue, task, state)) or earliest.get(state) or due))
        for queue, task, state, jobs, due in ((*row[:4], rows.number(row[4])) for row in counters)
    ]


def scan(
    database: Database, which: Filter, before: str | None, oldest_first: bool, attempted: bool
) -> Iterator[tuple[str, bool]]:
    states = which.states or tuple(State)
    params = {
        "states": [state.value for state in states],
        "queue": which.queue,
        "task": which.task,
        "among_live": not FINAL.issuperset(states),
        "among_finished": State.SUCCEEDED in states,
        "attempted": attempted,
    }
    query, first = ("scan_oldest", _MIN_ID) if oldest_first else ("scan", _MAX_ID)
    step = _FIRST_STEP
    while True:
        found = database.read(query, params | {"before": before or first, "limit": step})
        yield from ((id, bool(matches)) for id, matches in found)
        if len(found) < step:
            return
        before, step = found[-1][0], min(4 * step, _MAX_STEP)
