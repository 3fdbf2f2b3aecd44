"""The operations of `SqlStore` for workers and their leases."""

from __future__ import annotations

from collections.abc import Sequence
from operator import attrgetter

from msgspec.structs import replace

from rota._utils.clock import Micros
from rota.errors import StoreError
from rota.model import HeartbeatResult, Lost, Report, RescueResult, Start, StartResult, WorkerRow
from rota.rules import dependencies
from rota.stores.base.dialect import QueryCall
from rota.stores.sql import migrate, rows, transitions
from rota.stores.sql.database import RunQuery, execute
from rota.stores.sql.dependencies.settle import settle_if_pending
from rota.stores.sql.feature import SqlFeature
from rota.stores.sql.steps import save


class SqlWorkers(SqlFeature):
    def join(self, worker: WorkerRow, now: Micros | None = None) -> None:
        migrate.check(self._database.read("needs", {})[0][0], self._database.kind)
        params = {**rows.worker_params(worker, now), "supports": migrate.newest(self._database.kind)}
        # Recheck held jobs: the new worker may declare different limit sizes than the workers that put the jobs on hold.
        added, _ = self._database.send([("join", params), ("recheck_all_partitions", {"now": now})], durable=False)
        if not added:
            raise StoreError(
                f"a worker with the id {worker.id!r} is already registered: use a new id each time a worker starts"
            )

    def leave(self, worker: str, now: Micros | None = None) -> None:
        def leave(run: RunQuery) -> None:
            transitions.leave(run, worker, now)
            execute(run, "delete_outdated", {"worker": worker})

        self._skipped_by.pop(worker, None)
        self._database.set_idle(worker, False)
        self._database.transaction(leave)
        settle_if_pending(self._database, now)

    def expire(self, worker: str, now: Micros | None = None) -> None:
        self._database.send([("expire", {"worker": worker, "now": now})], durable=False)

    def heartbeat(self, worker: str, running: Sequence[Report], now: Micros | None = None) -> HeartbeatResult:
        calls: list[QueryCall] = [("heartbeat", {"worker": worker, "now": now}), ("needs", {})]
        progress = rows.report_params(worker, running)
        if progress["ids"]:
            calls.append(("progress", progress))
        if running:
            calls.append(("running_claims", {"worker": worker, "ids": [report.id for report in running]}))
        results = self._database.send(calls, durable=False)
        renewed, needs = results[:2]
        # This raises if the store has come to require a newer Rota since the worker joined.
        migrate.check(needs[0][0], self._database.kind)
        if not renewed:
            return HeartbeatResult(alive=False, lost=frozenset(report.id for report in running))
        claims = results[-1] if running else []  # the rows of `running_claims`
        # `is_cancelling` has an entry for each reported job that the worker still owns. A job without an entry is lost.
        is_cancelling = {(job, claim): cancelling for job, claim, cancelling in claims}
        ours = [report for report in running if (report.id, report.claim) in is_cancelling]
        return HeartbeatResult(
            alive=True,
            lost=frozenset(report.id for report in running) - {report.id for report in ours},
            cancelled=frozenset(report.id for report in ours if is_cancelling[report.id, report.claim]),
            request=renewed[0][0],
        )

    def set_idle(self, worker: str, asleep: bool) -> None:
        self._database.set_idle(worker, asleep)

    def retire(self, worker: str) -> None:
        self._database.send([("retire", {"worker": worker})], durable=False)

    def ask_workers(self, workers: Sequence[str], request: str) -> list[str]:
        [asked] = self._database.send([("ask_workers", {"workers": list(workers), "worker_request": str(request)})])
        return [id for (id,) in asked]

    def set_quiet(self, worker: str, quiet: bool) -> None:
        self._database.send([("set_quiet", {"worker": worker, "quiet": quiet})], durable=False)

    def workers(self) -> list[WorkerRow]:
        asleep = self._database.idle_workers()
        known = [rows.worker(row) for row in self._database.read("workers", {})]
        return [replace(worker, asleep=True) if worker.id in asleep else worker for worker in known]

    def rescue(self, limit: int, now: Micros | None = None) -> RescueResult:
        rescued: list[Lost] = []
        lease_until, current_time = self._database.read("next_lease", {"now": now})[0]
        if lease_until is not None and lease_until <= current_time:
            rescued = self._database.rescue(lambda run: transitions.rescue(run, limit, now))
            settle_if_pending(self._database, now)
            lease_until, current_time = self._database.read("next_lease", {"now": now})[0]
        return RescueResult(rescued, None if lease_until is None else max(0, lease_until - current_time))

    def reconcile(self, worker: str, in_hand: Sequence[str], now: Micros | None = None) -> int:
        return self._database.transaction(lambda run: transitions.reconcile(run, worker, in_hand, now))

    def record_starts(self, worker: str, starts: Sequence[Start]) -> list[StartResult]:
        # If a job appears under two claims, only the later claim can be current. The sort lets that claim win in the dict.
        entries = {start.id: (start.claim, start.at_most_once) for start in sorted(starts, key=attrgetter("claim"))}
        record: QueryCall = ("record_starts", {"worker": worker, "ids": list(entries), "entries": rows.as_json(entries)})
        if any(start.at_most_once for start in starts):
            # These starts are recorded durably. If a gather enqueued one of the jobs, the gather gets a mark, so that a retry
            # of the gathering job does not repeat that job.
            marking = [start.id for start in starts if start.at_most_once and start.marks_gather]
            find_gathers: QueryCall = ("unmarked_gathers", {"ids": marking, "name": dependencies.AT_MOST_ONCE})
            owned, gathers = self._database.send([record, find_gathers])
            if gathers:
                self._database.transaction(lambda run: save.mark_gathers(run, gathers))
        else:
            [owned] = self._database.send([record], durable=False)
        # `first` is the claim under which the job started. For a job that runs at most once, that may be an earlier claim.
        results = {(id, claim): StartResult.RECORDED if first == claim else StartResult.REPEATED for id, claim, first in owned}
        return [results.get((start.id, start.claim), StartResult.LOST) for start in starts]
