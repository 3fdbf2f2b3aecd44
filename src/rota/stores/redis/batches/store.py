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
        own, pauses = [records.compact_id(id) for id in request.own], [request.queue, pause_name(request.task)]
        terms = (request.queue, pauses, request.attempts, request.limit, request.max_bytes, request.spared)
        return records.claimed_jobs(self._ready().run("claim_items", request.worker, request.group, own, *terms, now=now))

    def count_items(self, group: Group, now: Micros | None = None) -> int:
        return min(group.size, int(msgpack.decode(self._ready().run("count_items", group.id, group.wait, now=now))))
