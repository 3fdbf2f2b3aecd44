"""The operations of `SqlStore` for batches."""

from __future__ import annotations

from msgspec.structs import replace

from rota._utils.clock import Micros, machine_now
from rota.model import NEVER, Claimed
from rota.model.batches import Group, ItemClaim
from rota.rules.queues.pauses import ALL_QUEUES, pause_name
from rota.stores.base.dialect import QueryCall
from rota.stores.sql import rows
from rota.stores.sql.batches.items import group_params
from rota.stores.sql.feature import SqlFeature


class SqlBatches(SqlFeature):
    def claim_items(self, request: ItemClaim, now: Micros | None = None) -> list[Claimed]:
        is_retry = request.attempts or request.spared
        params = {
            **group_params(request.group, now),
            "worker": request.worker,
            "queue": request.queue,
            # The names of the pauses that would stop this claim.
            "names": [request.queue, pause_name(request.task), ALL_QUEUES],
            "number": request.attempts,
            "spared": request.spared,
            "until": request.due + request.group.wait if is_retry else NEVER,
            "limit": request.limit,
            "max_bytes": request.max_bytes,
            "skip_paused": False,  # `names` covers that
        }
        calls: list[QueryCall] = [
            ("claim_items", params),
            ("stop_leading", {"worker": request.worker, "ids": list(request.own)}),
            ("start_full_batch", {**group_params(request.group, now), "job_id": None}),
        ]
        items, _, _ = self._database.send(calls, durable=False)
        claimed = rows.claimed(items)
        if self._database.kind != "sqlite":
            return claimed
        # The claim moves a future due time back to now, but SQLite returns the items as they were before the claim.
        latest = machine_now() if now is None else now
        return [replace(job, due=min(job.due, latest)) for job in claimed]

    def count_items(self, group: Group, now: Micros | None = None) -> int:
        return int(self._database.read("count_items", group_params(group, now))[0][0])
