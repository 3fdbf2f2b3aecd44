"""`RedisStore`, the `Store` for Redis and Valkey."""

from __future__ import annotations

from collections.abc import Collection, Generator, Iterable, Iterator, Mapping, Sequence

from msgspec import json, msgpack
from msgspec.structs import astuple, replace

from rota._utils.clock import Micros, monotonic
from rota.errors import ConfigError, NotSupported, StoreError
from rota.model import (
    FINAL,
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
    Migration,
    NewJob,
    Paused,
    PauseRow,
    Promoted,
    Reaped,
    RepairProgress,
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
from rota.model.logs import LogRow
from rota.model.queries import FailedJob, UnfinishedCount, VersionCount
from rota.model.signal_waits import SignalWait
from rota.model.workflows import VERSION_LINK, Appended, Delivery, Message, Posted, Restart, version_link
from rota.rules.limits.admission import Costs
from rota.rules.limits.partitions import Partition
from rota.rules.limits.sizes import Size
from rota.rules.queues.pauses import pause_name
from rota.stores.base import Limits
from rota.stores.base.dialect import Dialect
from rota.stores.base.extended import DETAIL_LENGTH, LockedJob
from rota.stores.base.gates import TASK_RETENTION, Gate
from rota.stores.base.waiter import Waiter
from rota.stores.redis import acl, health, records
from rota.stores.redis import migrate as redis_migrate
from rota.stores.redis.channel import RedisChannel, finish_arguments, finish_result
from rota.stores.redis.client import MAX_PER_SCRIPT, Client, batched
from rota.stores.redis.cluster import Cluster
from rota.stores.redis.dependencies import links as workflows
from rota.stores.redis.jobs import transitions
from rota.stores.redis.jobs.insert import insert
from rota.stores.redis.key_values import RedisKeyValues
from rota.stores.redis.keys import store as redis_keys
from rota.stores.redis.limits import store as limit_state
from rota.stores.redis.limits.backlogs import backlogs
from rota.stores.redis.limits.claims import Admitter
from rota.stores.redis.logs import store as redis_logs
from rota.stores.redis.pool import Connections, Timeouts
from rota.stores.redis.previews import RedisPreviews
from rota.stores.redis.repair import Repair
from rota.stores.redis.schedules import store as redis_schedules
from rota.stores.redis.search import find as search
from rota.stores.redis.search import reads, stats
from rota.stores.redis.transfer import store as transfer
from rota.stores.redis.url import read_url
from rota.stores.redis.watch import RedisWatch
from rota.stores.shared import transfer_lock
from rota.stores.shared.completion import has_succeeded
from rota.stores.shared.deadline import DEFAULT_TIMEOUT
from rota.stores.shared.lifecycle import Once
from rota.stores.shared.options import flag, integer, reply_seconds, seconds, text
from rota.stores.shared.passwords import Password, check_password
from rota.stores.shared.unread import log_undelivered
from rota.stores.shared.waiters import Waiters

_MAINTENANCE_INTERVAL = 10.0
"""Seconds between checks for damage and unused partitions while pruning works through a backlog."""
_PREFIX = "rota"

_strings = msgpack.Decoder(list[str]).decode


def open_redis(
    url: str,
    *,
    prefix: str = "",
    migrate: bool = True,
    max_size: int = 4,
    connect_timeout: float = 5.0,
    reply_timeout: float = DEFAULT_TIMEOUT,
    timeout: float = DEFAULT_TIMEOUT,
    password: Password | None = None,
) -> RedisStore:
    """Return a Redis or Valkey store for a URL such as `redis://user:password@host:6379/0`, without connecting.

    `valkey://` is a synonym. `rediss://` and `valkeys://` use TLS, `unix:///path/to/socket?db=0` uses a Unix socket, and
    `redis+sentinel://host:26379,host:26379/service/0` (or `rediss+sentinel://`) finds the primary through Sentinels.
    `redis+cluster://host:7000,host:7000` (or `rediss+cluster://`) follows the store through a cluster, given any of its nodes.

    Every key starts with `prefix` in braces. It can also be set in the URL and defaults to "rota". With `migrate=False`, an
    uninitialized store is an error. `max_size` limits the pooled connections; clones and worker channels open their own.
    `connect_timeout` and `reply_timeout` are the seconds to wait for a connection and for a reply; `timeout` is the latter's
    earlier name. `password` is a function that returns the current password; it is called for each new connection, and
    overrides the URL's.
    """
    check_password(password)
    flag("migrate", migrate)
    integer("max_size", max_size, least=1)
    address = replace(read_url(url), password_function=password)
    name = text("prefix", prefix or address.prefix or _PREFIX)
    if "{" in name or "}" in name:
        raise ConfigError(
            f"prefix={name!r} is invalid: remove the braces, which mark a cluster hash tag and which Rota adds itself"
        )
    timeouts = Timeouts(seconds("connect_timeout", connect_timeout, least=0.001), reply_seconds(reply_timeout, timeout))
    cluster = Cluster(address, name) if address.cluster else None
    return RedisStore(address.shown, Client(Connections(address, timeouts, max_size, cluster), name), migrate)


class RedisStore:
    """An `ExtendedStore` that keeps jobs in Redis. `rota.stores.base` documents each operation."""

    built_in = True

    def __init__(self, url: str, client: Client, migrates: bool) -> None:
        self.url = url
        self._client = client
        self._admitter: Admitter | None = None
        self._repair = Repair(client)
        self._maintain_by = 0.0
        self._sweep_cursor = "0"
        self._migrates = migrates
        self._waiters = Waiters(lambda: RedisWatch(self._ready()))
        self._opened = Once()
        self._acl_checked = Once()

    def open(self) -> None:
        self._opened.do(self._check_layout)

    def close(self) -> None:
        self._waiters.close()
        self._opened.undo()
        self._client.connections.close()

    def twin(self) -> RedisStore:
        twin = RedisStore(self.url, self._client.clone(), self._migrates)
        twin._opened = self._opened.clone()  # the layout has already been checked
        return twin

    def migrate(self) -> list[str]:
        ran = redis_migrate.create(self._client)
        self._opened.done()
        return ran

    def pending(self) -> list[Migration]:
        return redis_migrate.pending(self._client)

    def there(self) -> bool:
        return redis_migrate.exists(self._client)

    def schema(self) -> list[tuple[str, str]]:
        return redis_migrate.steps(self._client.prefix)

    def require(self, gate: Gate) -> None:
        self._ready().run("require", gate.layout)

    def insert(self, jobs: Iterable[NewJob], now: Micros | None = None) -> list[Inserted]:
        return insert(self._ready(), jobs, now)

    def debounce(self, job: NewJob, now: Micros | None = None) -> Inserted:
        return self.insert([replace(job, replace=True, key_waiting=True)], now)[0]

    def cancel_expired(self, limit: int, now: Micros | None = None) -> int:
        return self.promote(limit, now).expired

    def declare(self, tasks: Sequence[TaskRow]) -> None:
        if tasks:
            values = [(*astuple(task)[:-1], json.encode(task.retention).decode() if task.retention else None) for task in tasks]
            self._ready().run("declare", values, TASK_RETENTION.layout if any(task.retention for task in tasks) else None)

    def declared(self, name: str) -> TaskRow | None:
        return next(iter(records.tasks(self._ready().run("declarations", name))), None)

    def join(self, worker: WorkerRow, now: Micros | None = None) -> None:
        self._acl_checked.do(lambda: acl.check(self._ready()))
        values = (
            worker.id,
            worker.lease,
            records.worker_row(worker),
            worker.limits,
            redis_migrate.VERSION,
            worker.records_starts,
            worker.excluded or None,
            worker.task_versions or None,
            worker.fault,
            json.encode(worker.retentions).decode() if worker.retentions else None,
            worker.takes_requests,
            worker.quiet,
        )
        added = msgpack.decode(self._ready().run("register_worker", *values, now=now))
        if not isinstance(added, bool):
            redis_migrate.check(added)
        if not added:
            raise StoreError(f"a worker with the id {worker.id!r} is already registered: each start of a worker needs a new id")

    def leave(self, worker: str, now: Micros | None = None) -> None:
        self._ready().run("unregister_worker", worker, now=now)

    def expire(self, worker: str, now: Micros | None = None) -> None:
        self._ready().run("expire", worker, now=now)

    def beat(self, worker: str, running: Sequence[Report], now: Micros | None = None) -> HeartbeatResult:
        lost: frozenset[str] = frozenset()
        cancelled: frozenset[str] = frozenset()
        request = None
        for batch in list(batched(running)) or [[]]:
            reports = [(records.compact_id(report.id), report.claim, report.progress) for report in batch]
            reply = self._ready().run("heartbeat", worker, reports, redis_migrate.VERSION, now=now)
            alive, gone, asked, needs, request = records.heartbeat(reply)
            redis_migrate.check(needs)
            if not alive:
                return HeartbeatResult(alive=False, lost=frozenset(report.id for report in running))
            lost, cancelled = lost | gone, cancelled | asked
        return HeartbeatResult(alive=True, lost=lost, cancelled=cancelled, request=request)

    def rest(self, worker: str, asleep: bool) -> None:
        self._ready().run("set_idle", worker, asleep)

    def retire(self, worker: str) -> None:
        self._ready().run("retire_worker", worker)

    def ask_workers(self, workers: Sequence[str], request: str) -> list[str]:
        return msgpack.decode(self._ready().run("ask_workers", list(workers), str(request)), type=list[str])

    def set_quiet(self, worker: str, quiet: bool) -> None:
        self._ready().run("set_quiet", worker, quiet)

    def workers(self) -> list[WorkerRow]:
        return records.workers(self._ready().run("workers"))

    def lost(self, limit: int, now: Micros | None = None) -> Reaped:
        return records.rescued(self._ready().run("rescue", min(limit, MAX_PER_SCRIPT), now=now))

    def reconcile(self, worker: str, in_hand: Sequence[str], now: Micros | None = None) -> int:
        reply = self._ready().run("reconcile", worker, [records.compact_id(id) for id in in_hand], now=now)
        return msgpack.decode(reply, type=int)

    def record_starts(self, worker: str, starts: Sequence[Start]) -> list[StartResult]:
        results: list[StartResult] = []
        for batch in batched(starts):
            values = [(records.compact_id(start.id), start.claim, start.at_most_once) for start in batch]
            results += msgpack.decode(self._ready().run("record_starts", worker, values), type=list[StartResult])
        return results

    def claim(self, ask: ClaimRequest, now: Micros | None = None) -> list[Claimed]:
        return self.finish(ask.worker, [], ask, now).claimed

    def finish(
        self, worker: str, ends: Sequence[Completion], ask: ClaimRequest | None = None, now: Micros | None = None
    ) -> FinishResult:
        return finish_result(ends, self._ready().run("finish_and_claim", *finish_arguments(worker, ends, ask), now=now))

    def finish_after(self, worker: str, ends: Sequence[Completion], now: Micros | None = None) -> Settled:
        """Redis joins no task's transaction, so none is open. `done` lists the jobs that had already succeeded."""
        counted = self.finish(worker, ends, None, now).counted
        rest = [end for end in ends if end.id not in counted]
        done = frozenset(end.id for end in rest if has_succeeded(self, worker, end.id, end.claim))
        return Settled(done=done, counted=counted, open=frozenset())

    def admit(self, ask: ClaimRequest, limits: Limits, now: Micros | None = None) -> AdmissionResult:
        client = self._ready()
        self._admitter = self._admitter or Admitter(client)
        return self._admitter.admit(ask, limits, now)

    def reserve_starts(
        self, jobs: Mapping[str, Sequence[Partition]], limits: Limits, now: Micros | None = None, costs: Costs | None = None
    ) -> Reserved:
        self._admitter = self._admitter or Admitter(self._ready())
        return self._admitter.reserve_starts(jobs, limits, now, costs or {})

    def adjust_costs(
        self, units: Mapping[Partition, int], paid_at: Micros, limits: Limits, now: Micros | None = None
    ) -> dict[Partition, int]:
        self._admitter = self._admitter or Admitter(self._ready())
        return self._admitter.adjust_costs(units, paid_at, limits, now)

    def adopt(self, jobs: Sequence[Adopted], now: Micros | None = None) -> None:
        limit_state.backfill_permits(self._ready(), jobs, now)

    def set_limit(self, name: str, size: Size | None, now: Micros | None = None) -> None:
        limit_state.set_limit(self._ready(), name, size, now)

    def overrides(self) -> dict[str, Size]:
        return limit_state.overrides(self._ready())

    def set_key_sizes(self, sizes: Sequence[KeySize], now: Micros | None = None) -> None:
        limit_state.set_key_sizes(self._ready(), sizes, now)

    def find_key_sizes(self, partitions: Sequence[tuple[str, str]]) -> dict[tuple[str, str], Size]:
        return limit_state.find_key_sizes(self._ready(), partitions)

    def list_key_sizes(self, limit: int, after: tuple[str, str] = ("", "")) -> list[KeySize]:
        return limit_state.list_key_sizes(self._ready(), limit, after)

    def rooms(self) -> list[LimitRow]:
        return limit_state.partitions(self._ready())

    def pause(
        self, queue: str, until: Micros | None = None, span: Micros | None = None, by: str = "", now: Micros | None = None
    ) -> None:
        self._ready().run("pause", queue, until, span, by, now=now)

    def resume(self, queue: str, now: Micros | None = None) -> bool:
        return msgpack.decode(self._ready().run("resume", queue, now=now), type=bool)

    def paused(self, now: Micros | None = None) -> Paused:
        present, found = records.pauses(self._ready().run("pauses", now=now))
        active = [pause for pause in found if pause.until is None or pause.until > present]
        ends = [pause.until - present for pause in active if pause.until is not None]
        return Paused(frozenset(pause.queue for pause in active), min(ends, default=None))

    def pauses(self) -> list[PauseRow]:
        return records.pauses(self._ready().run("pauses"))[1]

    def promote(self, limit: int, now: Micros | None = None) -> Promoted:
        promoted, undelivered = records.promoted(self._ready().run("promote", min(limit, MAX_PER_SCRIPT), now=now))
        log_undelivered(undelivered)
        return promoted

    def schedules(self, now: Micros | None = None) -> tuple[Micros, list[ScheduleRow]]:
        return redis_schedules.schedules(self._ready(), now)

    def put_schedules(self, changes: Sequence[tuple[ScheduleRow | None, ScheduleRow]]) -> list[bool]:
        return redis_schedules.put(self._ready(), changes)

    def fire(self, before: ScheduleRow, after: ScheduleRow, job: NewJob, now: Micros | None = None) -> Inserted | None:
        return redis_schedules.enqueue_periodic(self._ready(), before, after, job, now)

    def change_schedule(self, key: ScheduleKey, change: ScheduleChange, now: Micros | None = None) -> bool:
        return redis_schedules.change(self._ready(), key, change, now)

    def schedule_keys(self, limit: int, after: ScheduleKey = ("", "")) -> list[ScheduleKey]:
        return redis_schedules.keys(self._ready(), limit, after)

    def stored_schedules(self, keys: Sequence[ScheduleKey]) -> list[StoredSchedule]:
        return redis_schedules.stored(self._ready(), keys)

    def due_schedules(self, limit: int, skip: int = 0, now: Micros | None = None) -> DueSchedules:
        return redis_schedules.due(self._ready(), limit, skip, now)

    def enqueue_runs(self, runs: Sequence[ScheduledRun], now: Micros | None = None) -> dict[ScheduleKey, Inserted | None]:
        return redis_schedules.enqueue_runs(self._ready(), runs, now)

    def load_stored_schedules(self, seal: str, schedules: Sequence[StoredSchedule]) -> None:
        redis_schedules.load_stored(self._ready(), seal, schedules)

    def find_keys(self, names: Sequence[KeyName]) -> list[LastingKey]:
        return redis_keys.find(self._ready(), names)

    def used_keys(self, names: Sequence[KeyName]) -> list[str]:
        return redis_keys.used(self._ready(), names)

    def scheduled_at(self, due: Micros, limit: int) -> list[str]:
        client, score = self._ready(), b"%d" % due
        found = client.send(b"ZRANGEBYSCORE", client.key("scheduled"), score, score, b"LIMIT", b"0", b"%d" % limit)
        assert isinstance(found, list)
        return [records.canonical_id(id.decode()) for id in found]

    def list_keys(self, limit: int, after: KeyName = ("", "")) -> list[LastingKey]:
        return redis_keys.page(self._ready(), limit, after)

    def delete_key(self, key: LastingKey) -> None:
        self._ready().run("delete_key", *key.name, records.compact_id(key.job))

    def load_keys(self, seal: str, keys: Sequence[LastingKey]) -> None:
        transfer.load_keys(self._ready(), seal, keys)

    def queues(self) -> list[str]:
        client = self._ready()
        found = client.send(b"SMEMBERS", client.key("queued"))
        assert isinstance(found, list | set)
        return sorted(name.decode() for name in found)

    def waiting_queues(self) -> tuple[list[str], list[str]]:
        return msgpack.decode(self._ready().run("waiting_queues"), type=tuple[list[str], list[str]])

    def line(self) -> RedisChannel:
        return RedisChannel(self._ready())

    def dialect(self) -> Dialect:
        raise NotSupported(
            f"jobs in {self.url} cannot join your transaction, which is in another database: enqueue after the commit, "
            "or in a task use @app.transaction. If that database is PostgreSQL or SQLite, you can keep the store in it"
        )

    def get(self, ids: Sequence[str]) -> list[JobRow]:
        client = self._ready()
        return [
            row for batch in batched(ids) for row in records.jobs(client.run("get", [records.compact_id(id) for id in batch]))
        ]

    def waiter(self, id: str) -> Waiter:
        return self._waiters.add(id)

    def attempts(self, id: str) -> list[AttemptRow]:
        client = self._ready()
        found = client.send(b"LRANGE", client.key(f"attempts:{records.compact_id(id)}"), b"0", b"-1")
        assert isinstance(found, list)
        return self._with_causes(id, found)

    def _with_causes(self, id: str, attempts: Sequence[bytes]) -> list[AttemptRow]:
        if not attempts:
            return []
        client = self._ready()
        causes = client.send(b"HGET", client.key(f"texts:{records.compact_id(id)}"), b"causes")
        assert isinstance(causes, bytes | None)
        return records.attempts(attempts, causes)

    def find(self, which: Filter, limit: int, before: str | None = None) -> list[JobRow]:
        return search.find(self._ready(), which, limit, before)

    def counts(self) -> list[Count]:
        return stats.counts(self._ready())

    def unfinished(self) -> list[Unfinished]:
        return stats.unfinished(self._ready())

    def flow(self, span: Micros, now: Micros | None = None) -> list[Throughput]:
        return stats.throughput(self._ready(), span, now)

    def latest(self, state: State, limit: int) -> list[JobRow]:
        return search.latest(self._ready(), state, limit)

    def unfinished_counts(self, now: Micros | None = None) -> list[UnfinishedCount]:
        return reads.unfinished_counts(self._ready(), now)

    def finished_counts(self) -> list[Count]:
        client = self._ready()
        stored, now = stats.counters(client)
        return stats.with_oldest(client, {group: jobs for group, jobs in stored.items() if group.state in FINAL}, now)

    def scan(self, which: Filter, before: str | None = None) -> Iterator[tuple[str, bool]]:
        return self.scan_from(which, before)

    def scan_from(
        self, which: Filter, start: str | None, *, oldest_first: bool = False, attempted: bool = False
    ) -> Iterator[tuple[str, bool]]:
        steps = reads.scan(self._ready(), which, start and records.compact_id(start), oldest_first, attempted)
        return ((records.canonical_id(id), id in matching) for ids, matching in steps for id in ids)

    def retrying(self, limit: int) -> list[FailedJob]:
        return reads.retrying(self._ready(), limit)

    def error_types(self, ids: Sequence[str]) -> dict[str, str]:
        return reads.error_types(self._ready(), ids)

    def failures(self, limit: int) -> list[FailedJob]:
        return reads.failures(self._ready(), limit)

    def permit_holders(self, name: str, key: str, limit: int) -> list[str]:
        client = self._ready()
        workers = _strings(client.run("worker_ids"))
        ids = {id for worker in workers for id in _strings(client.run("permit_holders", worker, name, key))}
        return [records.canonical_id(id) for id in sorted(ids)[:limit]]

    def held_jobs(self, name: str, key: str, limit: int) -> list[str]:
        return [records.canonical_id(id) for id in _strings(self._ready().run("held_jobs", name, key, limit))]

    def backlogs(self, queue: str, limit: int) -> list[Backlog]:
        return backlogs(self._ready(), queue, limit)

    def links(self, job: str, limit: int, name: str | None = None, after: tuple[str, int] | None = None) -> list[Link]:
        if name == VERSION_LINK:
            return [version_link(job, row.version) for row in self.get([job]) if row.version is not None]
        return workflows.links(self._ready(), job, limit, name, after)

    def steps(self, job: str) -> list[Link]:
        return workflows.steps(self._ready(), job)

    def followers(self, parent: str, limit: int, after: str | None = None) -> list[str]:
        return workflows.followers(self._ready(), parent, limit, after)

    def waiting(self, ids: Sequence[str], name: str | None = None) -> dict[str, Waiting]:
        return workflows.waiting(self._ready(), ids, name)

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
        return workflows.save_step(self._ready(), worker, job, claim, known, name, result, children, now)

    def server_start(self) -> int:
        return 0

    def signal(self, job: str, name: str, value: str, now: Micros | None = None) -> bool:
        return workflows.signal(self._ready(), job, name, value, now)

    def keep_signal(self, job: str, name: str, value: str, now: Micros | None = None) -> bool:
        return workflows.signal(self._ready(), job, name, value, now, keep=True)

    def signal_waits(self, limit: int) -> list[SignalWait]:
        return workflows.signal_waits(self._ready(), limit)

    def early_signal_bytes(self, job: str, name: str) -> int | None:
        return workflows.early_signal_bytes(self._ready(), job, name)

    def post(self, message: Message, now: Micros | None = None) -> Posted:
        return workflows.post(self._ready(), message, now)

    def post_to_key(self, envelope: Envelope, max_size: int, id_for: Micros, now: Micros | None = None) -> Delivery:
        return workflows.post_to_key(self._ready(), envelope, max_size, id_for, now)

    def take_message(self, worker: str, job: str, claim: int, known: Sequence[Link], inbox: str, wait: str) -> Appended:
        return workflows.take_message(self._ready(), worker, job, claim, known, inbox, wait)

    def first_links(self, job: str, names: Sequence[str]) -> list[Link]:
        return workflows.first_links(self._client, job, names)

    def unread_messages(self, job: str, limit: int) -> list[Link]:
        return workflows.unread_messages(self._ready(), job, limit)

    def key_values(self) -> RedisKeyValues:
        return RedisKeyValues(self._ready())

    def preview_reader(self) -> RedisPreviews:
        return RedisPreviews(self._ready())

    def job_detail(self, id: str) -> JobRow | None:
        return next(iter(RedisPreviews(self._ready(), DETAIL_LENGTH).get([id])), None)

    def last_attempts(self, id: str, limit: int) -> tuple[list[AttemptRow], int]:
        client = self._ready()
        key = client.key(f"attempts:{records.compact_id(id)}")
        last: list[bytes] = []
        total = 0
        while True:  # in pages, because the documented ACL has no LLEN
            found = client.send(b"LRANGE", key, b"%d" % total, b"%d" % (total + limit - 1))
            assert isinstance(found, list)
            last, total = [*last, *found][-limit:], total + len(found)
            if len(found) < limit:
                return self._with_causes(id, last), total - len(last)

    def claim_items(self, request: ItemClaim, now: Micros | None = None) -> list[Claimed]:
        own, pauses = [records.compact_id(id) for id in request.own], [request.queue, pause_name(request.task)]
        terms = (request.queue, pauses, request.attempts, request.limit, request.max_bytes, request.spared)
        return records.claimed_jobs(self._ready().run("claim_items", request.worker, request.group, own, *terms, now=now))

    def count_items(self, group: Group, now: Micros | None = None) -> int:
        return min(group.size, int(msgpack.decode(self._ready().run("count_items", group.id, group.wait, now=now))))

    def save_logs(self, worker: str, logs: Sequence[LogRow]) -> None:
        redis_logs.save(self._ready(), worker, logs)

    def logs(self, job: str) -> list[LogRow]:
        return redis_logs.read(self._ready(), job)

    def sweep_logs(self, limit: int) -> int:
        self._sweep_cursor, swept = redis_logs.sweep(self._ready(), self._sweep_cursor, limit)
        return swept

    def add_links(self, worker: str, job: str, claim: int, links: Sequence[Link], *, durable: bool) -> bool:
        return self.append_links(worker, job, claim, (), links, durable) is Appended.SAVED

    def append_links(
        self, worker: str, job: str, claim: int, known: Sequence[Link], links: Sequence[Link], durable: bool
    ) -> Appended:
        return workflows.add_links(self._ready(), worker, job, claim, known, links)

    def last_items(self, job: str) -> list[Link]:
        return workflows.last_items(self._ready(), job)

    def halted_job(self, sequence: str) -> JobRow | None:
        return next((row for row in self.get(workflows.first_in_sequence(self._ready(), sequence)) if row.halted), None)

    def reset_attempts(self, worker: str, job: str, claim: int) -> None:
        self._ready().run("reset_attempts", worker, records.compact_id(job), claim)

    def pin_version(self, worker: str, job: str, claim: int, version: int) -> int | None:
        pinned: int | None = msgpack.decode(self._ready().run("pin_version", worker, records.compact_id(job), claim, version))
        return pinned

    def version_counts(self) -> list[VersionCount]:
        return records.version_counts(self._ready().run("version_counts"))

    def kept_outcome(self, parent: str) -> KeptOutcome | None:
        return next(iter(workflows.kept_outcomes(self._ready(), [parent])), None)

    def replace_children(
        self, worker: str, job: str, claim: int, name: str, children: Mapping[int, NewJob], now: Micros | None = None
    ) -> bool:
        return workflows.replace_children(self._ready(), worker, job, claim, name, children, now)

    def followed(self, ids: Sequence[str]) -> list[str]:
        return self._select("followed", ids)

    def with_links(self, ids: Sequence[str]) -> list[str]:
        return self._select("with_links", ids)

    def _select(self, script: str, ids: Sequence[str]) -> list[str]:
        """Return the ids that a script keeps of these."""
        client = self._ready()
        batches = batched(map(records.compact_id, ids))
        return [records.canonical_id(id) for batch in batches for id in _strings(client.run(script, batch))]

    def unsettled_counts(self, now: Micros | None = None) -> list[Count]:
        return workflows.unsettled_counts(self._ready(), now)

    def set_arguments(self, id: str, expected: str, args: str) -> bool:
        return transitions.set_arguments(self._ready(), id, expected, args)

    def retry_fresh(self, ids: Sequence[str], now: Micros | None = None, only: Collection[State] = ()) -> list[Changed]:
        return transitions.change(self._ready(), Transition.RETRY, ids, now, only, fresh=True)

    def retry_keeping_signals(
        self, id: str, restart: Restart, now: Micros | None = None, only: Collection[State] = ()
    ) -> Changed | None:
        return self.retry_from(id, restart, now, only)

    def retry_from(self, id: str, restart: Restart, now: Micros | None = None, only: Collection[State] = ()) -> Changed | None:
        return transitions.retry_from(self._ready(), id, restart, now, only)

    def change(
        self, move: Transition, ids: Sequence[str], now: Micros | None = None, only: Collection[State] = ()
    ) -> list[Changed]:
        return transitions.change(self._ready(), move, ids, now, only)

    def edit(self, edit: Edit, ids: Sequence[str], now: Micros | None = None, only: Collection[State] = ()) -> list[Changed]:
        return transitions.edit(self._ready(), edit, ids, now, only)

    def prune(self, ages: Mapping[State, Micros], limit: int, now: Micros | None = None) -> dict[State, int]:
        deleted = transitions.prune(self._ready(), ages, limit, now)
        is_behind = 0 < limit <= sum(deleted.values())
        if not is_behind or monotonic() >= self._maintain_by:  # these take more round trips than the batch
            self._maintain_by = monotonic() + _MAINTENANCE_INTERVAL
            limit_state.prune_partitions(self._client, now)
            redis_keys.prune(self._client, now)
            self._repair.advance(now)
        return deleted

    def mend(self, now: Micros | None = None) -> Generator[RepairProgress, None, None]:
        self._ready()
        return self._repair.run_to_end(now)

    def retentions(self) -> dict[str, dict[State, Micros]]:
        found = self._ready().send(b"HGETALL", self._client.key("task_retention"))
        assert isinstance(found, list)
        return {name.decode(): records.retention(text) for name, text in zip(found[::2], found[1::2], strict=True)}

    def prune_tasks(
        self, rule: PruneRule, since: Micros, limit: int, now: Micros | None = None, *, dry_run: bool = False
    ) -> tuple[int, Micros]:
        return transitions.prune_tasks(self._ready(), rule, since, limit, now, dry_run)

    def prune_positions(self) -> dict[str, PrunePosition]:
        found = self._ready().send(b"GET", self._client.key("pruning"))
        return json.decode(found, type=dict[str, PrunePosition]) if isinstance(found, bytes) else {}

    def save_prune_positions(self, positions: Mapping[str, PrunePosition]) -> None:
        self._ready().run("save_prune_positions", json.encode(positions).decode())

    def prunable(self, ages: Mapping[State, Micros], now: Micros | None = None) -> dict[State, int]:
        return transitions.prunable(self._ready(), ages, now)

    def read_history(self, ranges: Sequence[HistoryRange], now: Micros | None = None) -> tuple[Micros, list[HistoryRow]]:
        reply = self._ready().run("read_history", _history_ranges(ranges), now=now)
        present, found = msgpack.decode(reply, type=tuple[int, list[list[str]]])
        rows = []
        for wanted, members in zip(ranges, found, strict=True):
            for member in members:
                position, _, data = member.partition(":")
                rows.append(HistoryRow(wanted.series, int(position), data))
        return present if now is None else now, rows

    def put_history(self, row: HistoryRow) -> int:
        return msgpack.decode(self._ready().run("put_history", _history_rows([row])), type=int)

    def swap_history(
        self, expected: str | None, version: HistoryRow, delete: Sequence[HistoryRange], put: Sequence[HistoryRow]
    ) -> bool:
        reply = self._ready().run("swap_history", expected, _history_ranges(delete), _history_rows([version, *put]))
        return msgpack.decode(reply, type=bool)

    def load_history(self, seal: str, delete: Sequence[HistoryRange], put: Sequence[HistoryRow]) -> None:
        client = self._ready()
        transfer_lock.check_held(transfer.current_lock(client), seal)
        if not msgpack.decode(client.run("load_history", seal, _history_ranges(delete), _history_rows(put)), type=bool):
            raise StoreError("this store is not locked for importing history: another `rota move` may have finished")

    def vitals(self) -> StoreHealth:
        return health.report(self._ready())

    def locked_jobs(self, id: str | None = None) -> list[LockedJob]:
        return []

    def full_disk(self) -> str | None:
        return None

    def seal(self, seal: TransferLock) -> None:
        transfer.lock(self._ready(), seal)

    def unseal(self, seal: TransferLock) -> bool:
        return transfer.unlock(self._ready(), seal)

    def sealed(self) -> TransferLock | None:
        return transfer.current_lock(self._ready())

    def dump(self, after: str | None, limit: int) -> list[ExportedJob]:
        return transfer.dump(self._ready(), after, limit)

    def load(self, seal: str, jobs: Sequence[ExportedJob], now: Micros | None = None) -> int:
        return transfer.load(self._ready(), seal, jobs, now)

    def dump_rooms(self, after: LimitState | None, limit: int) -> list[LimitState]:
        return limit_state.dump_partitions(self._ready(), after, limit)

    def load_rooms(self, seal: str, rooms: Sequence[LimitState]) -> int:
        return limit_state.load_partitions(self._ready(), seal, rooms)

    def load_schedules(self, seal: str, schedules: Sequence[ScheduleRow]) -> None:
        redis_schedules.load(self._ready(), seal, schedules)

    def declarations(self) -> list[TaskRow]:
        return transfer.declarations(self._ready())

    def _check_layout(self) -> None:
        """Initialize the layout, or verify that it exists."""
        if self._migrates:
            redis_migrate.create(self._client)
        elif not redis_migrate.is_usable(self._client):
            raise redis_migrate.missing_error(self.url)

    def _ready(self) -> Client:
        """Open the store if necessary and return its client."""
        self.open()
        return self._client


def _history_ranges(ranges: Sequence[HistoryRange]) -> list[tuple[str, str, str]]:
    """Positions travel as text, which Lua cannot round."""
    return [(each.series, str(each.first), str(each.last)) for each in ranges]


def _history_rows(rows: Sequence[HistoryRow]) -> list[tuple[str, str, str]]:
    return [(row.series, str(row.position), row.data) for row in rows]
