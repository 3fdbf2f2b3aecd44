"""The operations of `RedisStore` for workers and their leases."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import msgpack

from rota._utils.clock import Micros
from rota.errors import StoreError
from rota.model import HeartbeatResult, Report, RescueResult, Start, StartResult, WorkerRow
from rota.stores.redis import acl, records
from rota.stores.redis import migrate as redis_migrate
from rota.stores.redis.client import MAX_PER_SCRIPT, batched
from rota.stores.redis.feature import RedisFeature
from rota.stores.shared import worker_retentions
from rota.stores.shared.lifecycle import Once


class RedisWorkers(RedisFeature):
    _acl_checked: Once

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
            worker_retentions.encode(worker),
            worker.takes_requests,
            worker.quiet,
            worker.queue_slots or None,
            worker.supervisor,
        )
        # The reply is whether the worker's id is new. If the store requires a higher layout version, the reply is that version.
        reply = msgpack.decode(self._ready().run("register_worker", *values, now=now))
        if not isinstance(reply, bool):
            redis_migrate.check(reply)
        if not reply:
            raise StoreError(f"a worker with the id {worker.id!r} is already registered: each start of a worker needs a new id")

    def leave(self, worker: str, now: Micros | None = None) -> None:
        self._ready().run("unregister_worker", worker, now=now)

    def expire(self, worker: str, now: Micros | None = None) -> None:
        self._ready().run("expire", worker, now=now)

    def heartbeat(self, worker: str, running: Sequence[Report], now: Micros | None = None) -> HeartbeatResult:
        lost: frozenset[str] = frozenset()
        cancelled: frozenset[str] = frozenset()
        request = None
        batches = list(batched(running)) or [[]]  # a worker without jobs renews its lease too
        for batch in batches:
            reports = [(records.compact_id(report.id), report.claim, report.progress) for report in batch]
            reply = self._ready().run("heartbeat", worker, reports, redis_migrate.VERSION, now=now)
            alive, lost_in_batch, cancelled_in_batch, needs, request = records.heartbeat(reply)
            redis_migrate.check(needs)
            if not alive:
                return HeartbeatResult(alive=False, lost=frozenset(report.id for report in running))
            lost |= lost_in_batch
            cancelled |= cancelled_in_batch
        return HeartbeatResult(alive=True, lost=lost, cancelled=cancelled, request=request)

    def set_idle(self, worker: str, asleep: bool) -> None:
        self._ready().run("set_idle", worker, asleep)

    def retire(self, worker: str) -> None:
        self._ready().run("retire_worker", worker)

    def ask_workers(self, workers: Sequence[str], request: str) -> list[str]:
        return msgpack.decode(self._ready().run("ask_workers", list(workers), str(request)), type=list[str])

    def set_quiet(self, worker: str, quiet: bool) -> None:
        self._ready().run("set_quiet", worker, quiet)

    def workers(self) -> list[WorkerRow]:
        return records.workers(self._ready().run("workers"))

    def rescue(self, limit: int, now: Micros | None = None) -> RescueResult:
        return records.rescued(self._ready().run("rescue", min(limit, MAX_PER_SCRIPT), now=now))

    def reconcile(self, worker: str, in_hand: Sequence[str], now: Micros | None = None) -> int:
        reply = self._ready().run("reconcile", worker, [records.compact_id(id) for id in in_hand], now=now)
        return msgpack.decode(reply, type=int)

    def record_starts(self, worker: str, starts: Sequence[Start]) -> list[StartResult]:
        results: list[StartResult] = []
        for batch in batched(starts):
            values = [(records.compact_id(start.id), start.claim, start.at_most_once, start.marks_gather) for start in batch]
            results += msgpack.decode(self._ready().run("record_starts", worker, values), type=list[StartResult])
        return results
