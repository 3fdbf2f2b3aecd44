"""The role of `rota.stores.base.workflows` on Redis. `scripts/prelude/links.lua` describes the keys."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice

from msgspec import msgpack

from rota._utils.clock import Micros
from rota.model import AFTER, ExportedJob, Link, NewJob, State, Waiting
from rota.rules.dependencies import uncounted
from rota.stores.redis.client import MAX_PER_SCRIPT, Client, batched
from rota.stores.redis.insert import SECONDS_PER_JOB, transaction
from rota.stores.redis.records import canonical_id, compact_id, encode_job
from rota.stores.shared.batches import chunked

Counters = dict[str, dict[str, int]]
"""The counters of one job's links, by name and kind."""

_link = msgpack.Decoder(tuple[str | None, bool, bool, State | None, str | tuple[str] | None, str | None]).decode
_counters = msgpack.Decoder(list[list[str]]).decode


class RedisWorkflows(ABC):
    """The part of `RedisStore` that reads links and saves steps."""

    @abstractmethod
    def _ready(self) -> Client: ...

    def links(self, job: str, limit: int, name: str | None = None, after: tuple[str, int] | None = None) -> list[Link]:
        client = self._ready()
        if limit == 1 and after is not None and after[0] == name and after[1] >= 0:  # a chain's read, in one round trip
            return list(_read_links(client, job, [(after[0], after[1] + 1)]))
        [counters] = _read_counters(client, [job])
        places = _places(counters, sorted(counters if name is None else counters.keys() & {name}), after)
        return list(islice(_read_links(client, job, places, min(limit + 1, MAX_PER_SCRIPT)), limit))

    def steps(self, job: str) -> list[Link]:
        client = self._ready()
        [counters] = _read_counters(client, [job])
        return list(_read_links(client, job, [(name, 0) for name in _step_names(counters)]))

    def followers(self, parent: str, limit: int, after: str | None = None) -> list[str]:
        client = self._ready()
        key = client.key(f"followers:{compact_id(parent)}")
        found: list[str] = []
        while len(found) < limit:
            last = found[-1] if found else after
            start = b"-" if last is None else b"(%b\xff" % compact_id(last).encode()  # no link's field has this byte
            members = client.send(b"ZRANGEBYLEX", key, start, b"+", b"LIMIT", b"0", b"%d" % (limit - len(found)))
            assert isinstance(members, list)
            if not members:
                break
            found += dict.fromkeys(canonical_id(member[:32].decode()) for member in members)
        return found

    def waiting(self, ids: Sequence[str], name: str | None = None) -> dict[str, Waiting]:
        found = {}
        for id, counters in zip(ids, _read_counters(self._ready(), ids), strict=True):
            chosen = [counts for each, counts in counters.items() if name in (None, each)]
            total, succeeded, failed = (sum(each.get(kind, 0) for each in chosen) for kind in ("total", "succeeded", "failed"))
            if total:
                found[id] = Waiting(total, succeeded, failed, total - succeeded - failed)
        return found

    def save_step(
        self,
        worker: str,
        job: str,
        claim: int,
        name: str,
        result: str | None,
        children: Sequence[NewJob] = (),
        now: Micros | None = None,
    ) -> bool:
        client = self._ready()
        step = (worker, compact_id(job), claim, name, result)
        chunks = list(chunked(children, MAX_PER_SCRIPT)) or [[]]
        if len(chunks) == 1:
            return msgpack.decode(client.run("save_step", *step, list(map(encode_job, children)), 0, now=now), type=bool)

        def calls() -> Iterator[bytes]:
            offset = 0
            for chunk in chunks:
                jobs = list(map(encode_job, chunk))
                yield client.encode_call("save_step", *step, jobs, offset, compact_id(children[0].id), now=now)
                offset += len(chunk)

        return msgpack.decode(transaction(client, "save_step", calls(), SECONDS_PER_JOB * len(children))[0], type=bool)

    def reset_attempts(self, worker: str, job: str, claim: int) -> None:
        self._ready().run("reset_attempts", worker, compact_id(job), claim)


def exported_links(client: Client, job: str) -> tuple[Link, ...]:
    """Return all links of a job in the order of `ExportedJob.links`."""
    [counters] = _read_counters(client, [job])
    return tuple(_read_links(client, job, _places(counters, [AFTER, *_step_names(counters)], None)))


def ticket(client: Client, job: str, sequence: str) -> int | None:
    """Return an unfinished job's place in its sequence."""
    score = client.send(b"ZSCORE", client.key(f"sequence:{sequence}"), compact_id(job).encode())
    return int(float(score)) if isinstance(score, bytes | float) else None


def encode_links(exported: ExportedJob) -> list[tuple[object, ...]]:
    """Return [name, n, link, uncounted] for each link of an imported job."""
    ended = {(link.name, link.n) for link in uncounted(exported)}
    return [
        (
            link.name,
            link.n,
            (link.parent and compact_id(link.parent), link.strict, link.output, link.outcome, link.result, link.reason),
            (link.name, link.n) in ended,
        )
        for link in exported.links
    ]


def _read_counters(client: Client, ids: Sequence[str]) -> Iterator[Counters]:
    for batch in batched(ids):
        for flat in _counters(client.run("link_counts", [compact_id(id) for id in batch])):
            counters: Counters = defaultdict(dict)
            for field, value in zip(flat[::2], flat[1::2], strict=True):
                name, _, kind = field.rpartition("\0")
                counters[name][kind] = int(value)
            yield counters


def _step_names(counters: Counters) -> list[str]:
    return sorted(counters.keys() - {AFTER}, key=lambda name: counters[name]["order"])


def _places(counters: Counters, names: Iterable[str], after: tuple[str, int] | None) -> Iterator[tuple[str, int]]:
    """Yield the name and number of each link that may exist. Only link 0 of `AFTER` can be missing."""
    for name in names:
        if after is None or name >= after[0]:
            first = after[1] + 1 if after is not None and name == after[0] else 0
            yield from ((name, n) for n in range(first, counters[name].get("last", 0) + 1))


def _read_links(client: Client, job: str, places: Iterable[tuple[str, int]], step: int = MAX_PER_SCRIPT) -> Iterator[Link]:
    key = client.key(f"links:{compact_id(job)}")
    for batch in batched(places, step):
        found = client.send(b"HMGET", key, *(f"{name}\0{n}".encode() for name, n in batch))
        assert isinstance(found, list)
        for (name, n), packed in zip(batch, found, strict=True):
            if packed is not None:
                parent, strict, output, outcome, result, reason = _link(packed)
                if isinstance(result, tuple):
                    shared = client.send(b"HGET", client.key(f"kept:{parent}"), result[0].encode())
                    result, reason = (shared.decode(), None) if isinstance(shared, bytes) else (None, "its result was deleted")
                yield Link(job, name, n, parent and canonical_id(parent), strict, output, outcome, result, reason)
