"""Finds and counts jobs in a SQL database, at a bounded cost."""

from __future__ import annotations

from collections.abc import Sequence

from rota._utils.clock import Micros
from rota.errors import StoreError, StoreUnavailable
from rota.model import FINAL, Count, Filter, JobRow, State, Throughput, Unfinished
from rota.model.queries import MAX_ERROR_LENGTH, FailedJob, UnfinishedCount
from rota.stores.sql import rows
from rota.stores.sql.previews import SqlReader
from rota.stores.sql.search.scans import SqlScans

_OLDEST_SAMPLE = 200
"""How many of the earliest finished jobs in each state are read to estimate the oldest due time."""


class SqlSearch(SqlScans):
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
        # A counter keeps its earliest due time even after that job is pruned. So the time is corrected from a sample of the
        # oldest remaining jobs. `sampled` has the sample's earliest due time by queue, task and state. `earliest` has it by
        # state alone, for the counters that have no job in the sample.
        sampled: dict[tuple[str, str, str], Micros] = {}
        earliest: dict[str, Micros] = {}
        for state in {state for _, _, state, _, _ in counters}:
            for queue, task, stored in database.read("earliest_finished", {"state": state, "limit": _OLDEST_SAMPLE}):
                due = rows.number(stored)
                sampled[queue, task, state] = due
                earliest[state] = min(due, earliest.get(state, due))
        counts = []
        for queue, task, state, jobs, stored in counters:
            counted_due = rows.number(stored)
            sampled_due = sampled.get((queue, task, state)) or earliest.get(state) or counted_due
            counts.append(Count(queue, task, State(state), jobs, max(counted_due, sampled_due)))
        return counts

    def failure_times(self, ids: Sequence[str]) -> dict[str, Micros]:
        return {id: rows.number(at) for id, at in self._database.read("failure_times", {"ids": list(ids)})}

    def error_types(self, ids: Sequence[str]) -> dict[str, str]:
        return {id: kind for id, kind in self._database.read("error_types", {"ids": list(ids)}) if kind}

    def failures(self, limit: int) -> list[FailedJob]:
        return [rows.failed_job(row) for row in self._database.read("failures", {"limit": limit, "number": MAX_ERROR_LENGTH})]

    def retrying(self, limit: int) -> list[FailedJob]:
        return [rows.failed_job(row) for row in self._database.read("retrying", {"limit": limit, "number": MAX_ERROR_LENGTH})]

    def failures_of(self, tasks: Sequence[str], queue: str | None, each: int, *, retrying: bool = False) -> list[FailedJob]:
        params = {"names": list(tasks), "queue": queue, "limit": each, "number": MAX_ERROR_LENGTH}
        return [rows.failed_job(row) for row in self._database.read("retrying_of" if retrying else "failures_of", params)]
