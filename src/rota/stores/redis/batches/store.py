"""The operations of `RedisStore` for batches."""

from __future__ import annotations

from msgspec import msgpack

from rota._utils.clock import Micros
from rota.model import Claimed
from rota.model.batches import Group, ItemClaim
from rota.rules.queues.pauses import pause_name
from rota.stores.redis import records
from rota.stores.redis.feature import RedisFeature


class RedisBatches(RedisFeature):
    def claim_items(self, request: ItemClaim, now: Micros | None = None) -> list[Claimed]:
        own = [records.compact_id(id) for id in request.own]
        pause_names = [request.queue, pause_name(request.task)]
        terms = (request.queue, pause_names, request.attempts, request.limit, request.max_bytes, request.spared)
        reply = self._ready().run("claim_items", request.worker, request.group, own, *terms, now=now)
        return records.claimed_jobs(reply)

    def count_items(self, group: Group, now: Micros | None = None) -> int:
        reply = self._ready().run("count_items", group.id, group.wait, now=now)
        return min(group.size, int(msgpack.decode(reply)))
