"""The operations of `RedisStore` for queues and their pauses."""

from __future__ import annotations

from msgspec import msgpack

from rota._utils.clock import Micros
from rota.model import Paused, PauseRow
from rota.stores.redis import records
from rota.stores.redis.feature import RedisFeature


class RedisQueues(RedisFeature):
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

    def queues(self) -> list[str]:
        client = self._ready()
        found = client.send(b"SMEMBERS", client.key("queued"))
        assert isinstance(found, list | set)
        return sorted(name.decode() for name in found)

    def waiting_queues(self) -> tuple[list[str], list[str]]:
        return msgpack.decode(self._ready().run("waiting_queues"), type=tuple[list[str], list[str]])
