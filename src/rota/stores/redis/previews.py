"""Reads jobs and links from Redis with only the beginning of each large value."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from msgspec import msgpack
from msgspec.structs import replace

from rota.model import Filter, JobRow, Link, State
from rota.model.workflows import Timing
from rota.stores.base.search import PREVIEW_LENGTH
from rota.stores.redis import records
from rota.stores.redis.client import Client, batched
from rota.stores.redis.dependencies import links
from rota.stores.redis.search import find

_PER_SCRIPT = 50
"""Jobs or links per script call. The number is small, because the server reads each value whole before it cuts the value."""
_links = msgpack.Decoder(list[tuple[links.FoundLink, Timing]]).decode


class RedisPreviews:
    """Reads jobs and links with their large values truncated.

    A truncated value of a job still has more than `length` characters. A truncated value of a link still has more than
    `PREVIEW_LENGTH` characters.
    """

    def __init__(self, client: Client, length: int = PREVIEW_LENGTH) -> None:
        self._client = client
        self._bytes = _bytes_for(length)

    def get(self, ids: Sequence[str]) -> list[JobRow]:
        batches = batched(map(records.compact_id, ids), _PER_SCRIPT)
        return [row for batch in batches for row in records.jobs(self._client.run("get", batch, self._bytes))]

    def find(self, which: Filter, limit: int, before: str | None = None) -> list[JobRow]:
        return find.find(self._client, which, limit, before, self._bytes)

    def latest(self, state: State, limit: int) -> list[JobRow]:
        return find.latest(self._client, state, limit, self._bytes)

    def links(self, job: str, limit: int, name: str | None = None, after: tuple[str, int] | None = None) -> list[Link]:
        return links.links(self._client, job, limit, name, after, _read_links)

    def steps(self, job: str, times: bool = False) -> list[Link]:
        return links.steps(self._client, job, times, _read_links)


def _bytes_for(length: int) -> int:
    """Return enough bytes for more than `length` characters. Scripts count bytes, and a character has up to four."""
    return 4 * (length + 1)


def _read_links(
    client: Client, job: str, positions: Iterable[tuple[str, int]], step: int = _PER_SCRIPT, times: bool = False
) -> Iterator[Link]:
    for batch in batched(positions, min(step, _PER_SCRIPT)):
        reply = client.run("preview_links", records.compact_id(job), batch, _bytes_for(PREVIEW_LENGTH))
        for found, (started_at, took) in _links(reply):
            [link] = links.found_links(job, batch, [found])
            yield replace(link, started_at=started_at, took=took) if times else link
