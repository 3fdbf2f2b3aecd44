"""Counts finished jobs and scans jobs in a SQL database, at a bounded cost."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from rota._utils.clock import Micros
from rota.errors import StoreError, StoreUnavailable
from rota.model import FINAL, Count, Filter, JobRow, State, Throughput, Unfinished
from rota.model.queries import MAX_ERROR_LENGTH, FailedJob, UnfinishedCount
from rota.stores.sql import rows
from rota.stores.sql.database import Database
from rota.stores.sql.feature import SqlFeature
from rota.stores.sql.previews import SqlReader

_FIRST_STEP = 500
"""Jobs examined in the first step of a scan. Each further step is four times as large."""
_MAX_STEP = 8_000
_MIN_ID = "00000000-0000-0000-0000-000000000000"
_MAX_ID = "ffffffff-ffff-ffff-ffff-ffffffffffff"
_OLDEST_SAMPLE = 200
"""How many of the earliest finished jobs in each state are read to estimate the oldest due time."""


class SqlSearch(SqlFeature):
    def find(self, which: Filter, limit: int, before: str | None = None) -> list[JobRow]:
        return SqlReader(self._database).find(which, limit, before)

    def counts(self) -> list[Count]:
        return [rows.count(row) for row in self._database.read("counts", {})]

    def unfinished(self) -> list[Unfinished]:
        return [
            Unfinished(queue, State(state), worker, jobs, rows.number(oldest))
            for queue, state, worker, jobs, oldest in self._database.read("unfinished", {})
        ]

    def flow(self, span: Micros, now: Micros | None = None) -> list[Throughput]:
        return [
            Throughput(queue, worker, None if state is None else State(state), jobs)
            for queue, worker, state, jobs in self._database.read("throughput", {"span": span, "now": now})
        ]

    def latest(self, state: State, limit: int) -> list[JobRow]:
        return SqlReader(self._database).latest(state, limit)

    def unfinished_counts(self, now: Micros | None = None) -> list[UnfinishedCount]:
        return [
            UnfinishedCount(queue, task, State(state), jobs, rows.number(oldest), overdue)
            for queue, task, state, jobs, oldest, overdue in self._database.read("unfinished_counts", {"now": now})
        ]

    def finished_counts(self) -> list[Count]:
        database = self._database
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

    def scan(self, which: Filter, before: str | None = None) -> Iterator[tuple[str, bool]]:
        return self.scan_from(which, before)

    def scan_from(
        self, which: Filter, start: str | None, *, oldest_first: bool = False, attempted: bool = False
    ) -> Iterator[tuple[str, bool]]:
        return scan(self._database, which, start, oldest_first, attempted)

    def error_types(self, ids: Sequence[str]) -> dict[str, str]:
        return {id: kind for id, kind in self._database.read("error_types", {"ids": list(ids)}) if kind}

    def failures(self, limit: int) -> list[FailedJob]:
        return [rows.failed_job(row) for row in self._database.read("failures", {"limit": limit, "number": MAX_ERROR_LENGTH})]

    def retrying(self, limit: int) -> list[FailedJob]:
        return [rows.failed_job(row) for row in self._database.read("retrying", {"limit": limit, "number": MAX_ERROR_LENGTH})]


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
