"""The operations of `SqlStore` for batches."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros, machine_now
from rota.model import NEVER, Claimed
from rota.model.batches import Group, ItemClaim, group_in
from rota.rules.queues.pauses import ALL_QUEUES, pause_name
from rota.stores.base.dialect import QueryCall
from rota.stores.sql import rows
from rota.stores.sql.batches.items import group_params, start_calls
from rota.stores.sql.feature import SqlFeature

_RECOUNT_DELAY = SECOND
"""The time after which a noted group is counted again. An insert that left no note may have been about to commit."""


class SqlBatches(SqlFeature):
    _recounts: dict[str, Micros]
    """When to count each noted group again."""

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

    def _start_noted_batches(self, noted: Sequence[str], current: Micros, now: Micros | None) -> int:
        """Start the full batches of the groups among these notes, and of those that are due for a recount. Return how many."""
        due = [name for name, at in self._recounts.copy().items() if at <= current]
        self._recounts |= dict.fromkeys(filter(group_in, noted), current + _RECOUNT_DELAY)
        calls = [(query, {**params, "name": None}) for query, params in start_calls([*noted, *due], now)]
        started = self._database.send(calls, durable=False) if calls else []
        for name in set(due).difference(noted):
            self._recounts.pop(name, None)
        return sum(map(len, started))

    def count_items(self, group: Group, now: Micros | None = None) -> int:
        return int(self._database.read("count_items", group_params(group, now))[0][0])
