"""`SqlStore`, which implements each store operation as named queries in a transaction."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import partial
from operator import attrgetter, itemgetter

import msgspec
from msgspec.structs import asdict, astuple, replace

from rota._utils.clock import Micros
from rota.errors import StoreError
from rota.model import (
    NEVER,
    AdmissionResult,
    Adopted,
    AttemptRow,
    Backlog,
    Changed,
    Claimed,
    ClaimRequest,
    Completion,
    Count,
    DueSchedules,
    Edit,
    ExportedJob,
    Filter,
    FinishResult,
    HeartbeatResult,
    HistoryRange,
    HistoryRow,
    Inserted,
    JobRow,
    KeptOutcome,
    LimitRow,
    LimitState,
    Link,
    Lost,
    Migration,
    NewJob,
    Paused,
    PauseRow,
    Promoted,
    Reaped,
    Report,
    Reserved,
    ScheduleChange,
    ScheduledRun,
    ScheduleKey,
    ScheduleRow,
    Settled,
    Start,
    StartResult,
    State,
    StoredSchedule,
    StoreHealth,
    TaskRow,
    Throughput,
    TransferLock,
    Transition,
    Unfinished,
    Waiting,
    WorkerRow,
)
from rota.model.admin import PrunePosition, PruneRule
from rota.model.batches import Group, ItemClaim
from rota.model.jobs import Envelope
from rota.model.lasting_keys import KeyName, LastingKey
from rota.model.limits import KeySize
from rota.model.logs import MAX_RUNS, LogRow
from rota.model.queries import MAX_ERROR_LENGTH, FailedJob, UnfinishedCount, VersionCount
from rota.model.signal_waits import SignalWait
from rota.model.workflows import VERSION_LINK, Appended, Delivery, Message, Posted, Restart
from rota.rules import dependencies
from rota.rules.limits.admission import Costs
from rota.rules.limits.key_text import spellings
from rota.rules.limits.partitions import Partition
from rota.rules.limits.sizes import Size, read_size
from rota.rules.messages import inbox_name
from rota.stores.base import Limits
from rota.stores.base.dialect import Call, Dialect
from rota.stores.base.extended import LockedJob
from rota.stores.base.gates import Gate
from rota.stores.base.key_values import KeyValues
from rota.stores.base.waiter import Waiter
from rota.stores.shared.waiters import Waiters
from rota.stores.sql import migrate, rows, transitions
from rota.stores.sql.batches import store as batches
from rota.stores.sql.channel import SqlChannel, finish_result, round_trip_calls
from rota.stores.sql.database import Database, Run, run_steps
from rota.stores.sql.dependencies.links import TAGS
from rota.stores.sql.dependencies.settle import one_by_one, settle, settle_if_pending
from rota.stores.sql.gate import require_steps
from rota.stores.sql.insert import add_requests
from rota.stores.sql.keys import lasting as lasting_keys
from rota.stores.sql.limits.admit import adjust_costs, admit_jobs, reserve_starts
from rota.stores.sql.messages import envelopes, signals
from rota.stores.sql.messages import inbox as messages
from rota.stores.sql.previews import SqlReader
from rota.stores.sql.queries import DETAIL, PREVIEW
from rota.stores.sql.retention import store as retention
from rota.stores.sql.schedules import store as sql_schedules
from rota.stores.sql.search import store as reads
from rota.stores.sql.search.recount import recount
from rota.stores.sql.steps import save as workflows
from rota.stores.sql.transfer import store as transfer

_PARTITIONS_PER_JOB = 20
"""Idle partitions to delete per job of the prune limit. They are small, and every new partition key creates one."""
_MAX_PRUNE_BATCHES = 50
"""Maximum number of such batches per prune, each in its own transaction: new keys may outnumber one batch."""
_KEPT_PAGE = 1_000
_MAX_KEPT_PAGES = 50
_MIN_ID = "00000000-0000-0000-0000-000000000000"


class SqlStore:
    """An `ExtendedStore` that keeps its jobs in a SQL database. `rota.stores.base` documents each operation."""

    built_in = True

    def __init__(self, database: Database) -> None:
        self._database = database
        self._dialect: Dialect | None = None
        self._key_values: KeyValues | None = None
        self._last_kept = ""
        """Where the next search for unused kept outcomes begins."""
        self._last_swept = _MIN_ID
        self._pruned_until: dict[State, Micros] = {}
        self._waiters = Waiters(database.watch)
        self.url = database.url

    def open(self) -> None:
        self._database.open()

    def close(self) -> None:
        self._key_values = None
        self._waiters.close()
        self._database.close()

    def twin(self) -> SqlStore:
        return SqlStore(self._database.clone())

    def migrate(self) -> list[str]:
        ran = self._database.migrate()
        recount(self._database)
        return ran

    def pending(self) -> list[Migration]:
        return self._database.pending()

    def there(self) -> bool:
        return self._database.exists()

    def schema(self) -> list[tuple[str, str]]:
        return self._database.schema()

    def require(self, gate: Gate) -> None:
        if self._database.read("needs", {})[0][0] < gate.schema:
            self._database.transaction(lambda run: run_steps(run, require_steps(gate)))

    def insert(self, jobs: Iterable[NewJob], now: Micros | None = None) -> list[Inserted]:
        if isinstance(jobs, Sequence) and any(job.request for job in jobs):
            return self._database.transaction(lambda run: add_requests(run, jobs, now))
        return self._database.insert(jobs, now)

    def debounce(self, job: NewJob, now: Micros | None = None) -> Inserted:
        return self.insert([replace(job, replace=True, key_waiting=True)], now)[0]

    def cancel_expired(self, limit: int, now: Micros | None = None) -> int:
        return len(self._cancel_expired(limit, now))

    def _cancel_expired(self, limit: int, now: Micros | None) -> tuple[tuple[str, str], ...]:
        return self._database.transaction(lambda run: transitions.cancel_expired(run, limit, now))

    def waiter(self, id: str) -> Waiter:
        return self._waiters.add(id)

    def declare(self, tasks: Sequence[TaskRow]) -> None:
        calls: list[Call] = [
            ("declare", asdict(task) | {"retention": rows.as_json(task.retention) if task.retention else None})
            for task in sorted(tasks, key=lambda task: task.name)  # sorted, so that concurrent calls cannot deadlock
        ]
        if calls:
            self._database.send(calls)

    def declared(self, name: str) -> TaskRow | None:
        found = self._database.read("declared", {"name": name})
        return rows.task(found[0]) if found else None

    def join(self, worker: WorkerRow, now: Micros | None = None) -> None:
        migrate.check(self._database.read("needs", {})[0][0], self._database.kind)
        params = {**rows.worker_params(worker, now), "supports": migrate.newest(self._database.kind)}
        # Recheck held jobs: the new worker may declare different limit sizes than the workers that held them.
        added, _ = self._database.send([("join", params), ("recheck_all_partitions", {"now": now})], durable=False)
        if not added:
            raise StoreError(
                f"a worker with the id {worker.id!r} is already registered: use a new id each time a worker starts"
            )

    def leave(self, worker: str, now: Micros | None = None) -> None:
        def leave(run: Run) -> None:
            transitions.leave(run, worker, now)
            run("delete_outdated", {"worker": worker})

        self._database.set_idle(worker, False)
        self._database.transaction(leave)
        settle_if_pending(self._database, now)

    def expire(self, worker: str, now: Micros | None = None) -> None:
        self._database.send([("expire", {"worker": worker, "now": now})], durable=False)

    def beat(self, worker: str, running: Sequence[Report], now: Micros | None = None) -> HeartbeatResult:
        calls: list[Call] = [("heartbeat", {"worker": worker, "now": now}), ("needs", {})]
        progress = rows.report_params(worker, running)
        if progress["ids"]:
            calls.append(("progress", progress))
        if running:
            calls.append(("running_claims", {"worker": worker, "ids": [report.id for report in running]}))
        results = self._database.send(calls, durable=False)
        migrate.check(results[1][0][0], self._database.kind)
        if not results[0]:
            return HeartbeatResult(alive=False, lost=frozenset(report.id for report in running))
        found = {job: (claim, cancelling) for job, claim, cancelling in results[-1]} if running else {}
        ours = [report for report in running if report.id in found and found[report.id][0] == report.claim]
        return HeartbeatResult(
            alive=True,
            lost=frozenset(report.id for report in running) - {report.id for report in ours},
            cancelled=frozenset(report.id for report in ours if found[report.id][1]),
            request=results[0][0][0],
        )

    def rest(self, worker: str, asleep: bool) -> None:
        self._database.set_idle(worker, asleep)

    def retire(self, worker: str) -> None:
        self._database.send([("retire", {"worker": worker})], durable=False)

    def ask_workers(self, workers: Sequence[str], request: str) -> list[str]:
        [asked] = self._database.send([("ask_workers", {"workers": list(workers), "worker_request": str(request)})])
        return [row[0] for row in asked]

    def set_quiet(self, worker: str, quiet: bool) -> None:
        self._database.send([("set_quiet", {"worker": worker, "quiet": quiet})], durable=False)

    def workers(self) -> list[WorkerRow]:
        asleep = self._database.idle_workers()
        known = [rows.worker(row) for row in self._database.read("workers", {})]
        return [replace(worker, asleep=True) if worker.id in asleep else worker for worker in known]

    def lost(self, limit: int, now: Micros | None = None) -> Reaped:
        taken: list[Lost] = []
        lease_until, current_time = self._database.read("next_lease", {"now": now})[0]
        if lease_until is not None and lease_until <= current_time:
            taken = self._database.rescue(lambda run: transitions.rescue(run, limit, now))
            settle_if_pending(self._database, now)
            lease_until, current_time = self._database.read("next_lease", {"now": now})[0]
        return Reaped(taken, None if lease_until is None else max(0, lease_until - current_time))

    def reconcile(self, worker: str, in_hand: Sequence[str], now: Micros | None = None) -> int:
        return self._database.transaction(lambda run: transitions.reconcile(run, worker, in_hand, now))

    def record_starts(self, worker: str, starts: Sequence[Start]) -> list[StartResult]:
        # Of two claims of one job, only the later can be current.
        entries = {start.id: (start.claim, start.at_most_once) for start in sorted(starts, key=attrgetter("claim"))}
        call: Call = ("record_starts", {"worker": worker, "ids": list(entries), "entries": rows.as_json(entries)})
        if once := [start.id for start in starts if start.at_most_once]:
            unmarked: Call = ("unmarked_gathers", {"ids": once, "name": dependencies.AT_MOST_ONCE})
            owned, gathers = self._database.send([call, unmarked])
            if gathers:
                self._database.transaction(lambda run: workflows.mark_gathers(run, gathers))
        else:
            [owned] = self._database.send([call], durable=False)
        results = {(id, claim): StartResult.RECORDED if first == claim else StartResult.REPEATED for id, claim, first in owned}
        return [results.get((start.id, start.claim), StartResult.LOST) for start in starts]

    def claim(self, ask: ClaimRequest, now: Micros | None = None) -> list[Claimed]:
        return self.finish(ask.worker, [], ask, now).claimed

    def finish(
        self, worker: str, ends: Sequence[Completion], ask: ClaimRequest | None = None, now: Micros | None = None
    ) -> FinishResult:
        calls = round_trip_calls(self._database, worker, ends, ask, now)
        return finish_result(calls, self._database.send(calls, durable=bool(ends)) if calls else [])

    def finish_after(self, worker: str, ends: Sequence[Completion], now: Micros | None = None) -> Settled:
        settled = self._database.transaction(lambda run: transitions.finish_after(run, worker, ends, now))
        settle_if_pending(self._database, now)
        return settled

    def admit(self, ask: ClaimRequest, limits: Limits, now: Micros | None = None) -> AdmissionResult:
        return admit_jobs(self._database, ask, limits, now)

    def claim_items(self, request: ItemClaim, now: Micros | None = None) -> list[Claimed]:
        return batches.claim_items(self._database, request, now)

    def count_items(self, group: Group, now: Micros | None = None) -> int:
        return int(self._database.read("count_items", batches.group_params(group, now))[0][0])

    def reserve_starts(
        self, jobs: Mapping[str, Sequence[Partition]], limits: Limits, now: Micros | None = None, costs: Costs | None = None
    ) -> Reserved:
        return reserve_starts(self._database, jobs, limits, now, costs or {})

    def adjust_costs(
        self, units: Mapping[Partition, int], paid_at: Micros, limits: Limits, now: Micros | None = None
    ) -> dict[Partition, int]:
        return adjust_costs(self._database, units, paid_at, limits, now)

    def adopt(self, jobs: Sequence[Adopted], now: Micros | None = None) -> None:
        self._database.transaction(lambda run: transitions.adopt(run, jobs, now))

    def set_limit(self, name: str, size: Size | None, now: Micros | None = None) -> None:
        change: Call = ("clear_override", {"name": name}) if size is None else ("override", {"name": name, "size": f"{size}"})
        self._database.send([change])
        # A concurrent claim holds jobs under the partition's lock, and any claim that locks it later sees the new size.
        self._database.transaction(lambda run: transitions.recheck_limit(run, name, now))

    def overrides(self) -> dict[str, Size]:
        return {name: read_size(size) for name, size in self._database.read("overrides", {})}

    def set_key_sizes(self, sizes: Sequence[KeySize], now: Micros | None = None) -> None:
        cleared: list[Call] = [("clear_key_size", {"name": each.name, "key": each.key}) for each in sizes if not each.size]
        self._database.send([("set_key_sizes", {"entries": rows.as_json(sizes)}), *cleared])
        partitions = [(each.name, key) for each in sizes for key in spellings(each.key)]
        self._database.transaction(lambda run: transitions.recheck_partitions(run, partitions, now))  # as in `set_limit`

    def find_key_sizes(self, partitions: Sequence[tuple[str, str]]) -> dict[tuple[str, str], Size]:
        found = self._database.read("find_key_sizes", {"entries": rows.as_json(partitions)})
        return {(name, key): read_size(size) for name, key, size in found if size is not None}

    def list_key_sizes(self, limit: int, after: tuple[str, str] = ("", "")) -> list[KeySize]:
        found = self._database.read("list_key_sizes", {"name": after[0], "key": after[1], "limit": limit})
        return [KeySize(*row) for row in found]

    def rooms(self) -> list[LimitRow]:
        return [LimitRow(*row) for row in self._database.read("partition_stats", {})]

    def pause(
        self, queue: str, until: Micros | None = None, span: Micros | None = None, by: str = "", now: Micros | None = None
    ) -> None:
        params = {"queue": queue, "until": until, "span": span, "by": by, "now": now}
        self._database.send([("pause", params), ("notify", {})])

    def resume(self, queue: str, now: Micros | None = None) -> bool:
        ended, _ = self._database.send([("resume", {"queue": queue, "now": now}), ("notify", {})])
        return any(row[0] for row in ended)

    def paused(self, now: Micros | None = None) -> Paused:
        found = self._database.read("paused", {"now": now})
        remaining = [until - current_time for _, until, current_time in found if until is not None]
        return Paused(frozenset(row[0] for row in found), min(remaining, default=None))

    def pauses(self) -> list[PauseRow]:
        return [PauseRow(*row) for row in sorted(self._database.read("pauses", {}), key=itemgetter(0))]  # in any collation

    def promote(self, limit: int, now: Micros | None = None) -> Promoted:
        return self._promote(limit, now, self._database.idle_channel)

    def _promote(self, limit: int, now: Micros | None, claimant: str | None) -> Promoted:
        count = settled = 0
        expired: tuple[tuple[str, str], ...] = ()
        params = {"now": now, "wake_channel": self._database.idle_channel}
        due, expiry, current_time, pending, run, keeps_timers = self._database.read("next_due", params)[0]
        if expiry is not None and expiry <= current_time:
            expired = self._cancel_expired(limit, now)
            due, expiry, current_time, pending, run, keeps_timers = self._database.read("next_due", params)[0]
        if pending:
            settled, count = settle(self._database, now)
            due, expiry, current_time, pending, run, keeps_timers = self._database.read("next_due", params)[0]
        if due is not None and due <= current_time and count < limit:
            promote: Call = ("promote", {"limit": limit - count, "now": now, "claimant": claimant})
            # If a crash undoes this, the jobs are promoted again.
            [[promoted, *_]], [timers] = self._database.send([promote, ("next_due", params)], durable=False)
            count += promoted
            due, expiry, current_time, pending, run, keeps_timers = timers
        waits = [max(0, at - current_time) for at in (due, expiry) if at is not None and (keeps_timers or at <= current_time)]
        self._timer_reported(current_time + min(waits) if waits and now is None else None)
        run_in = None if run is None else max(0, run - current_time)
        return Promoted(count, 0 if pending else min(waits, default=None), len(expired), settled, run_in, expired)

    def _timer_reported(self, at: Micros | None) -> None:
        """Note the time, by the database's clock, at which the caller of `promote` will call it again."""

    def schedules(self, now: Micros | None = None) -> tuple[Micros, list[ScheduleRow]]:
        return sql_schedules.schedules(self._database, now)

    def put_schedules(self, changes: Sequence[tuple[ScheduleRow | None, ScheduleRow]]) -> list[bool]:
        return sql_schedules.put(self._database, changes)

    def fire(self, before: ScheduleRow, after: ScheduleRow, job: NewJob, now: Micros | None = None) -> Inserted | None:
        return sql_schedules.fire(self._database, before, after, job, now)

    def change_schedule(self, key: ScheduleKey, change: ScheduleChange, now: Micros | None = None) -> bool:
        return sql_schedules.change(self._database, key, change, now)

    def schedule_keys(self, limit: int, after: ScheduleKey = ("", "")) -> list[ScheduleKey]:
        return sql_schedules.keys(self._database, limit, after)

    def stored_schedules(self, keys: Sequence[ScheduleKey]) -> list[StoredSchedule]:
        return sql_schedules.stored(self._database, keys)

    def due_schedules(self, limit: int, skip: int = 0, now: Micros | None = None) -> DueSchedules:
        return sql_schedules.due(self._database, limit, skip, now)

    def enqueue_runs(self, runs: Sequence[ScheduledRun], now: Micros | None = None) -> dict[ScheduleKey, Inserted | None]:
        return sql_schedules.enqueue_runs(self._database, runs, now)

    def load_stored_schedules(self, seal: str, schedules: Sequence[StoredSchedule]) -> None:
        sql_schedules.load_stored(self._database, seal, schedules)

    def find_keys(self, names: Sequence[KeyName]) -> list[LastingKey]:
        return run_steps(self._database.read, lasting_keys.find_steps(names))

    def used_keys(self, names: Sequence[KeyName]) -> list[str]:
        return [key for (key,) in self._database.read("used_keys", {"entries": rows.as_json(names)})]

    def scheduled_at(self, due: Micros, limit: int) -> list[str]:
        return [id for (id,) in self._database.read("scheduled_at", {"run_at": due, "limit": limit})]

    def list_keys(self, limit: int, after: KeyName = ("", "")) -> list[LastingKey]:
        return lasting_keys.page(self._database, limit, after)

    def delete_key(self, key: LastingKey) -> None:
        self._database.send([("delete_key", {"task": key.task, "key": key.key, "job_id": key.job})])

    def load_keys(self, seal: str, keys: Sequence[LastingKey]) -> None:
        lasting_keys.load(self._database, seal, keys)

    def queues(self) -> list[str]:
        return [name for (name,) in self._database.read("queues", {})]

    def waiting_queues(self) -> tuple[list[str], list[str]]:
        rows = self._database.read("waiting_queues", {})
        return [name for name, held in rows if not held], [name for name, held in rows if held]

    def line(self) -> SqlChannel:
        return SqlChannel(self._database)

    def dialect(self) -> Dialect:
        if self._dialect is None:
            self._dialect = self._database.dialect()
        return self._dialect

    def get(self, ids: Sequence[str]) -> list[JobRow]:
        return SqlReader(self._database).get(ids)

    def attempts(self, id: str) -> list[AttemptRow]:
        return [rows.attempt(row) for row in self._database.read("attempts", {"ids": [id]})]

    def find(self, which: Filter, limit: int, before: str | None = None) -> list[JobRow]:
        return SqlReader(self._database).find(which, limit, before)

    def close_unused(self) -> None:
        """Close the connections to a server that have been idle since the last call."""
        getattr(self._database, "close_unused", lambda: None)()

    def key_values(self) -> KeyValues:
        if self._key_values is None:
            self._key_values = self._database.key_values()
        return self._key_values

    def preview_reader(self) -> SqlReader:
        return SqlReader(self._database, PREVIEW)

    def job_detail(self, id: str) -> JobRow | None:
        return next(iter(SqlReader(self._database, DETAIL).get([id])), None)

    def last_attempts(self, id: str, limit: int) -> tuple[list[AttemptRow], int]:
        found = self._database.read("last_attempts", {"ids": [id], "limit": limit})
        return [rows.attempt(row[:-1]) for row in reversed(found)], found[0][-1] - len(found) if found else 0

    def save_logs(self, worker: str, logs: Sequence[LogRow]) -> None:
        calls: list[Call] = [
            ("discard_log", {"worker": worker, "job_id": log.job, "number": log.claim}) for log in logs if not log.data
        ]
        if saved := [log for log in logs if log.data]:
            calls.append(("save_logs", {"worker": worker, "entries": rows.as_json(saved)}))
        if many := [log.job for log in saved if log.claim > MAX_RUNS]:
            calls.append(("trim_logs", {"ids": many, "limit": MAX_RUNS}))
        if calls:
            self._database.send(calls, durable=False)

    def logs(self, job: str) -> list[LogRow]:
        return [LogRow(*row) for row in self._database.read("logs", {"ids": [job]})]

    def sweep_logs(self, limit: int) -> int:
        page = self._database.read("logged_jobs", {"before": self._last_swept, "limit": limit})
        self._last_swept = page[-1][0] if len(page) == limit else _MIN_ID
        if gone := sorted({job for job, is_gone in page if is_gone}):
            self._database.send([("delete_logs", {"ids": gone})], durable=False)
        return len(gone)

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
        return reads.finished_counts(self._database)

    def scan(self, which: Filter, before: str | None = None) -> Iterator[tuple[str, bool]]:
        return self.scan_from(which, before)

    def scan_from(
        self, which: Filter, start: str | None, *, oldest_first: bool = False, attempted: bool = False
    ) -> Iterator[tuple[str, bool]]:
        return reads.scan(self._database, which, start, oldest_first, attempted)

    def error_types(self, ids: Sequence[str]) -> dict[str, str]:
        return {id: kind for id, kind in self._database.read("error_types", {"ids": list(ids)}) if kind}

    def failures(self, limit: int) -> list[FailedJob]:
        return [rows.failed_job(row) for row in self._database.read("failures", {"limit": limit, "number": MAX_ERROR_LENGTH})]

    def retrying(self, limit: int) -> list[FailedJob]:
        return [rows.failed_job(row) for row in self._database.read("retrying", {"limit": limit, "number": MAX_ERROR_LENGTH})]

    def permit_holders(self, name: str, key: str, limit: int) -> list[str]:
        return [id for (id,) in self._database.read("permit_holders", {"name": name, "key": key, "limit": limit})]

    def held_jobs(self, name: str, key: str, limit: int) -> list[str]:
        return [id for (id,) in self._database.read("held_jobs", {"name": name, "key": key, "limit": limit})]

    def backlogs(self, queue: str, limit: int) -> list[Backlog]:
        return [Backlog(*row) for row in self._database.read("backlogs", {"queue": queue, "limit": limit})]

    def links(self, job: str, limit: int, name: str | None = None, after: tuple[str, int] | None = None) -> list[Link]:
        if name == VERSION_LINK:
            return workflows.version_links(self._database.read, job)
        return SqlReader(self._database).links(job, limit, name, after)

    def steps(self, job: str) -> list[Link]:
        return SqlReader(self._database).steps(job)

    def followers(self, parent: str, limit: int, after: str | None = None) -> list[str]:
        params = {"job_id": parent, "before": after or _MIN_ID, "limit": limit}
        return [id for (id,) in self._database.read("followers", params)]

    def waiting(self, ids: Sequence[str], name: str | None = None) -> dict[str, Waiting]:
        return {
            id: Waiting(total, succeeded, finished - succeeded, total - finished)
            for id, total, succeeded, finished in self._database.read("waiting", {"ids": list(ids), "name": name})
        }

    def save_step(
        self,
        worker: str,
        job: str,
        claim: int,
        name: str,
        result: str | None,
        children: Sequence[NewJob] = (),
        now: Micros | None = None,
    ) -> bool:
        return self.append_step(worker, job, claim, (), name, result, children, now) is not Appended.LOST

    def append_step(
        self,
        worker: str,
        job: str,
        claim: int,
        known: Sequence[Link],
        name: str,
        result: str | None,
        children: Sequence[NewJob] = (),
        now: Micros | None = None,
    ) -> Appended:
        step = (worker, job, claim, known, name, result)
        if not children and workflows.save_at_once(self._database.send, *step):
            return Appended.SAVED
        return self._database.transaction(lambda run: workflows.save_step(run, *step, children, now))

    def server_start(self) -> int:
        return int(self._database.read("server_start", {})[0][0])

    def signal(self, job: str, name: str, value: str, now: Micros | None = None) -> bool:
        return self._database.transaction(
            lambda run: run_steps(run, signals.signal_steps(job, name, value, now, may_lock=True)), index_scans=True
        )

    def keep_signal(self, job: str, name: str, value: str, now: Micros | None = None) -> bool:
        return self._database.transaction(
            lambda run: run_steps(run, signals.signal_steps(job, name, value, now, may_lock=True, keep=True))
        )

    def signal_waits(self, limit: int) -> list[SignalWait]:
        return run_steps(self._database.read, signals.waits_steps(limit))

    def early_signal_bytes(self, job: str, name: str) -> int | None:
        return run_steps(self._database.read, signals.early_bytes_steps(job, name))

    def post(self, message: Message, now: Micros | None = None) -> Posted:
        return self._database.transaction(
            lambda run: run_steps(run, messages.post_steps(message, now, may_lock=True)), index_scans=True
        )

    def post_to_key(self, envelope: Envelope, max_size: int, id_for: Micros, now: Micros | None = None) -> Delivery:
        steps = partial(envelopes.post_steps, envelope, max_size, id_for, now, may_lock=True)
        return self._database.transaction(lambda run: run_steps(run, steps()), index_scans=True)

    def take_message(self, worker: str, job: str, claim: int, known: Sequence[Link], inbox: str, wait: str) -> Appended:
        return self._database.transaction(lambda run: messages.take_message(run, worker, job, claim, known, inbox, wait))

    def unread_messages(self, job: str, limit: int) -> list[Link]:
        found = self._database.read("unread_messages", {"job_id": job, "name": inbox_name(""), "limit": limit})
        return list(map(workflows.link, found))

    def first_links(self, job: str, names: Sequence[str]) -> list[Link]:
        return list(map(workflows.link, self._database.read("first_links", {"job_id": job, "names": list(names)})))

    def add_links(self, worker: str, job: str, claim: int, links: Sequence[Link], *, durable: bool) -> bool:
        return self.append_links(worker, job, claim, (), links, durable) is Appended.SAVED

    def append_links(
        self, worker: str, job: str, claim: int, known: Sequence[Link], links: Sequence[Link], durable: bool
    ) -> Appended:
        add = partial(signals.add_links, worker=worker, job=job, claim=claim, known=known, links=links)
        if durable:
            return self._database.transaction(add)
        return self._database.fast_transaction(lambda send, _: add(one_by_one(send)))

    def last_items(self, job: str) -> list[Link]:
        return [workflows.link(row) for row in self._database.read("last_items", {"job_id": job} | TAGS)]

    def halted_job(self, sequence: str) -> JobRow | None:
        return next(map(rows.job, self._database.read("halted_job", {"name": sequence})), None)

    def prepare_steps(self, worker: str, job: str, claim: int) -> None:
        self._database.transaction(lambda run: run_steps(run, workflows.mark_steps(worker, job, claim)))

    def reset_attempts(self, worker: str, job: str, claim: int) -> None:
        self._database.transaction(lambda run: run("reset_attempts", workflows.claim_params(worker, job, claim)))

    def pin_version(self, worker: str, job: str, claim: int, version: int) -> int | None:
        return self._database.transaction(lambda run: workflows.pin_version(run, worker, job, claim, version))

    def version_counts(self) -> list[VersionCount]:
        found = self._database.read("version_counts", {})
        return [VersionCount(queue, task, version, jobs, rows.number(due), id) for queue, task, version, jobs, due, id in found]

    def kept_outcome(self, parent: str) -> KeptOutcome | None:
        return next(map(workflows.kept_outcome, self._database.read("kept_outcomes", {"ids": [parent]})), None)

    def replace_children(
        self, worker: str, job: str, claim: int, name: str, children: Mapping[int, NewJob], now: Micros | None = None
    ) -> bool:
        return self._database.transaction(lambda run: workflows.replace_children(run, worker, job, claim, name, children, now))

    def followed(self, ids: Sequence[str]) -> list[str]:
        return [id for (id,) in self._database.read("followed", {"ids": list(ids)})]

    def with_links(self, ids: Sequence[str]) -> list[str]:
        return [id for (id,) in self._database.read("with_links", {"ids": list(ids)})]

    def unsettled_counts(self, now: Micros | None = None) -> list[Count]:
        found = self._database.read("unsettled_counts", {"now": now})
        return [Count(queue, task, State.SCHEDULED, jobs, since) for queue, task, jobs, since in found]

    def set_arguments(self, id: str, expected: str, args: str) -> bool:
        params = {"job_id": id, "expected": expected, "args": args}
        return bool(self._database.transaction(lambda run: run("set_arguments", params)))

    def retry_fresh(self, ids: Sequence[str], now: Micros | None = None, only: Collection[State] = ()) -> list[Changed]:
        changes = self._database.transaction(lambda run: transitions.change(run, Transition.RETRY, ids, now, only, fresh=True))
        self._after_change(now)
        return [changes[job] for job in ids]

    def retry_keeping_signals(
        self, id: str, restart: Restart, now: Micros | None = None, only: Collection[State] = ()
    ) -> Changed | None:
        return self.retry_from(id, restart, now, only)

    def retry_from(self, id: str, restart: Restart, now: Micros | None = None, only: Collection[State] = ()) -> Changed | None:
        changed = self._database.transaction(lambda run: transitions.retry_from(run, id, restart, now, only))
        self._after_change(now)
        return changed

    def change(
        self, move: Transition, ids: Sequence[str], now: Micros | None = None, only: Collection[State] = ()
    ) -> list[Changed]:
        if not ids:
            return []
        changes = self._database.transaction(lambda run: transitions.change(run, move, ids, now, only))
        self._after_change(now)
        return [changes[job] for job in ids]

    def _after_change(self, now: Micros | None) -> None:
        settle_if_pending(self._database, now)

    def edit(self, edit: Edit, ids: Sequence[str], now: Micros | None = None, only: Collection[State] = ()) -> list[Changed]:
        if not ids:
            return []
        changes = self._database.transaction(lambda run: transitions.edit(run, edit, ids, now, only))
        return [changes[job] for job in ids]

    def prune(self, ages: Mapping[State, Micros], limit: int, now: Micros | None = None) -> dict[State, int]:
        deleted, left = dict.fromkeys(ages, 0), limit
        for state, age in ages.items():
            if left > 0:
                deleted[state] = self._prune_state(state, age, left, now)
                left -= deleted[state]
        self._prune_kept_outcomes()
        for _ in range(_MAX_PRUNE_BATCHES):
            if not self._database.read("idle_partitions", {"limit": 1, "now": now}):
                break
            self._database.send([("prune_partitions", {"limit": _PARTITIONS_PER_JOB * limit, "now": now})], durable=False)
        [(recheck_too_late, schedules_expired, keys_expired)] = self._database.read("maintenance_due", {"now": now})
        if keys_expired:
            lasting_keys.prune(self._database, now)
        if schedules_expired:
            self._database.send([("prune_schedules", {"now": now})], durable=False)
        if recheck_too_late:
            self._database.send([("recheck_all_partitions", {"now": now})], durable=False)
        return deleted

    def _prune_state(self, state: State, age: Micros, limit: int, now: Micros | None) -> int:
        """Delete up to `limit` jobs. After a full batch, start where it ended: an old snapshot keeps its index entries."""
        database, deleted = self._database, 0
        for since in dict.fromkeys([self._pruned_until.pop(state, -NEVER), -NEVER]):
            params = {"state": state.value, "age": age, "since": since, "now": now, "limit": limit - deleted}
            if database.reads_before_locking and not database.read("prunable_ids", params | {"limit": 1}):
                continue
            # The statistics of a fast-growing table lag behind, and would make each batch read all finished jobs.
            times = database.transaction(partial(transitions.prune, params=params), index_scans=True)
            deleted += len(times)
            if deleted == limit:
                self._pruned_until[state] = max(times)
                break
        return deleted

    def retentions(self) -> dict[str, dict[State, Micros]]:
        return {name: rows.retention(text) for name, text in self._database.read("retentions", {})}

    def prune_tasks(
        self, rule: PruneRule, since: Micros, limit: int, now: Micros | None = None, *, dry_run: bool = False
    ) -> tuple[int, Micros]:
        return retention.prune_tasks(self._database, rule, since, limit, now, dry_run)

    def prune_positions(self) -> dict[str, PrunePosition]:
        found = self._database.read("prune_positions", {})
        return msgspec.json.decode(found[0][0], type=dict[str, PrunePosition]) if found else {}

    def save_prune_positions(self, positions: Mapping[str, PrunePosition]) -> None:
        self._database.send([("save_prune_positions", {"progress": rows.as_json(positions)})], durable=False)

    def prunable(self, ages: Mapping[State, Micros], now: Micros | None = None) -> dict[State, int]:
        return {
            state: self._database.read("prunable", {"state": state.value, "age": age, "now": now})[0][0]
            for state, age in ages.items()
        }

    def read_history(self, ranges: Sequence[HistoryRange], now: Micros | None = None) -> tuple[Micros, list[HistoryRow]]:
        found = self._database.read("read_history", {"ranges": _as_json(ranges), "now": now})
        present = next(position for series, position, _ in found if series is None)
        return present, [HistoryRow(*row) for row in found if row[0] is not None]

    def put_history(self, row: HistoryRow) -> int:
        calls = [("put_history", {"entries": _as_json([row])}), ("count_history", {"series": row.series})]
        return int(self._database.send(calls, durable=False)[1][0][0])

    def swap_history(
        self, expected: str | None, version: HistoryRow, delete: Sequence[HistoryRange], put: Sequence[HistoryRow]
    ) -> bool:
        def swap(run: Run) -> bool:
            if not run("add_history" if expected is None else "swap_history", asdict(version) | {"expected": expected}):
                return False
            _write_history(run, delete, put)
            return True

        return self._database.transaction(swap)

    def load_history(self, seal: str, delete: Sequence[HistoryRange], put: Sequence[HistoryRow]) -> None:
        self._database.under_transfer_lock(seal, lambda run: _write_history(run, delete, put))

    def vitals(self) -> StoreHealth:
        health, lock = self._database.check_health(), self._database.current_transfer_lock()
        return health if lock is None else replace(health, warnings=[lock.words, *health.warnings])

    def locked_jobs(self, id: str | None = None) -> list[LockedJob]:
        return []

    def full_disk(self) -> str | None:
        return None

    def seal(self, seal: TransferLock) -> None:
        self._database.acquire_transfer_lock(seal)
        if seal.leaving and not seal.done:
            envelopes.hand_over_for_transfer(self._database, seal.id)

    def unseal(self, seal: TransferLock) -> bool:
        return self._database.release_transfer_lock(seal)

    def sealed(self) -> TransferLock | None:
        return self._database.current_transfer_lock()

    def dump(self, after: str | None, limit: int) -> list[ExportedJob]:
        return transfer.dump(self._database.read, after, limit)

    def load(self, seal: str, jobs: Sequence[ExportedJob], now: Micros | None = None) -> int:
        return self._database.under_transfer_lock(seal, lambda run: transfer.load(run, jobs, now))

    def dump_rooms(self, after: LimitState | None, limit: int) -> list[LimitState]:
        return transfer.dump_partitions(self._database.read, after, limit)

    def load_rooms(self, seal: str, rooms: Sequence[LimitState]) -> int:
        return self._database.under_transfer_lock(seal, lambda run: transfer.load_partitions(run, rooms))

    def load_schedules(self, seal: str, schedules: Sequence[ScheduleRow]) -> None:
        sql_schedules.load(self._database, seal, schedules)

    def declarations(self) -> list[TaskRow]:
        return [rows.task(row) for row in sorted(self._database.read("declarations", {}), key=itemgetter(0))]

    def _prune_kept_outcomes(self) -> None:
        """Delete kept outcomes whose last follower is gone. A call stops at a page without any, and the next goes on there.

        They cannot be deleted with that follower, because a trigger deletes the links of a job that is not kept.
        """
        for _ in range(_MAX_KEPT_PAGES):
            page = self._database.read("kept_page", {"name": self._last_kept, "limit": _KEPT_PAGE})
            self._last_kept = page[-1][0] if len(page) == _KEPT_PAGE else ""
            if unused := [name for name, followed in page if not followed]:
                self._database.send([("delete_kept", {"names": unused})], durable=False)
            if not (unused and self._last_kept):
                return


def _write_history(run: Run, delete: Sequence[HistoryRange], put: Sequence[HistoryRow]) -> None:
    if delete:
        run("delete_history", {"ranges": _as_json(delete)})
    if put:
        run("put_history", {"entries": _as_json(put)})


def _as_json(records: Sequence[HistoryRange | HistoryRow]) -> str:
    return rows.as_json([astuple(record) for record in records])
