"""The logs of jobs in Redis."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import groupby
from operator import attrgetter

from msgspec import msgpack

from rota.model.logs import MAX_RUNS, LogRow
from rota.stores.redis.client import Client, batched
from rota.stores.redis.feature import RedisFeature
from rota.stores.redis.records import compact_id

StoredLog = tuple[int, int, str]
"""The claim, attempt and data."""

_stored_part = attrgetter("claim", "attempt", "data")
_stored = msgpack.Decoder(StoredLog).decode
_swept = msgpack.Decoder(tuple[str, int]).decode


class RedisLogs(RedisFeature):
    _sweep_cursor = "0"

    def save_logs(self, worker: str, logs: Sequence[LogRow]) -> None:
        client = self._ready()
        for batch in batched(logs):
            # Consecutive jobs may have the same log, as the items of a batch do. It is sent once, with the count of jobs.
            alike = [(*stored, len(list(same))) for stored, same in groupby(batch, _stored_part)]
            client.run("save_logs", worker, [compact_id(log.job) for log in batch], alike, MAX_RUNS)

    def logs(self, job: str) -> list[LogRow]:
        client = self._ready()
        found = client.send(b"HVALS", client.key(f"logs:{compact_id(job)}"))
        assert isinstance(found, list)
        return rows(job, map(_stored, found))

    def sweep_logs(self, limit: int) -> int:
        self._sweep_cursor, swept = sweep(self._ready(), self._sweep_cursor, limit)
        return swept


def rows(job: str, stored: Iterable[StoredLog]) -> list[LogRow]:
    return [LogRow(job, *each) for each in sorted(stored)]


def sweep(client: Client, cursor: str, limit: int) -> tuple[str, int]:
    """Return where the next sweep begins, and how many jobs lost their logs."""
    return _swept(client.run("sweep_logs", cursor, limit))
