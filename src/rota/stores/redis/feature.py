"""The base of the classes that make up `RedisStore`, one for each feature."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Sequence

from msgspec import msgpack

from rota.model import JobRow
from rota.stores.redis import records
from rota.stores.redis.client import Client, batched

decode_strings = msgpack.Decoder(list[str]).decode


class RedisFeature(ABC):
    _client: Client

    @abstractmethod
    def open(self) -> None: ...

    @abstractmethod
    def get(self, ids: Sequence[str]) -> list[JobRow]: ...

    def _ready(self) -> Client:
        """Open the store if necessary and return its client."""
        self.open()
        return self._client

    def _select(self, script: str, ids: Sequence[str]) -> list[str]:
        """Run a script that filters job ids on batches of `ids`, and return the ids that it selects."""
        client = self._ready()
        batches = batched(map(records.compact_id, ids))
        return [records.canonical_id(id) for batch in batches for id in decode_strings(client.run(script, batch))]
