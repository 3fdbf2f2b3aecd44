"""The operations of `SqlStore` for queues and their pauses."""

from __future__ import annotations

from operator import itemgetter

from rota._utils.clock import Micros
from rota.model import Paused, PauseRow
from rota.stores.sql.feature import SqlFeature


class SqlQueues(SqlFeature):
    def pause(
        self, queue: str, until: Micros | None = None, span: Micros | None = None, by: str = "", now: Micros | None = None
    ) -> None:
        params = {"queue": queue, "until": until, "span": span, "by": by, "now": now}
        self._database.send([("pause", params), ("notify", {})])

    def resume(self, queue: str, now: Micros | None = None) -> bool:
        ended, _ = self._database.send([("resume", {"queue": queue, "now": now}), ("notify", {})])
        return any(was_paused for (was_paused,) in ended)

    def paused(self, now: Micros | None = None) -> Paused:
        found = self._database.read("paused", {"now": now})
        remaining = [until - current_time for _, until, current_time in found if until is not None]
        return Paused(frozenset(name for name, _, _ in found), min(remaining, default=None))

    def pauses(self) -> list[PauseRow]:
        by_name = sorted(self._database.read("pauses", {}), key=itemgetter(0))  # the database's collation may differ
        return [PauseRow(*row) for row in by_name]

    def queues(self) -> list[str]:
        return [name for (name,) in self._database.read("queues", {})]

    def waiting_queues(self) -> tuple[list[str], list[str]]:
        rows = self._database.read("waiting_queues", {})
        return [name for name, held in rows if not held], [name for name, held in rows if held]
