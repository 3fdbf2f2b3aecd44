"""The roles of `rota.stores.base.outcomes` on Redis. `scripts/prelude/links.lua` describes the keys."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence

from msgspec import msgpack

from rota._utils.clock import Micros
from rota.model import Changed, Count, KeptOutcome, NewJob, State, Transition
from rota.stores.redis import transitions
from rota.stores.redis.client import MAX_PER_SCRIPT, Client, batched
from rota.stores.redis.records import canonical_id, compact_id, encode_job
from rota.stores.shared.batches import chunked

_KEPT_PER_SCRIPT = 100
"""Each may have a large result."""

_kept = msgpack.Decoder(list[tuple[str, tuple[str, State, str | None, str | None]]]).decode
_ids = msgpack.Decoder(list[str]).decode
_unsettled = msgpack.Decoder(tuple[bool, list[tuple[str, str, str, Micros, int]]]).decode


class RedisOutcomes(ABC):
    """The part of `RedisStore` that keeps links true when jobs are retried or pruned."""

    @abstractmethod
    def _ready(self) -> Client: ...

    def kept_outcome(self, parent: str) -> KeptOutcome | None:
        return next(iter(kept_outcomes(self._ready(), [parent])), None)

    def replace_children(
        self, worker: str, job: str, claim: int, name: str, children: Mapping[int, NewJob], now: Micros | None = None
    ) -> bool:
        client = self._ready()
        numbers = {child.id: n for n, child in children.items()}
        for chunk in list(chunked(list(children.values()), MAX_PER_SCRIPT)) or [[]]:
            new = [(numbers[child.id], encode_job(child)) for child in chunk]
            if not msgpack.decode(client.run("replace_children", worker, compact_id(job), claim, name, new, now=now)):
                return False
        return True

    def followed(self, ids: Sequence[str]) -> list[str]:
        client = self._ready()
        return [canonical_id(id) for batch in batched(map(compact_id, ids)) for id in _ids(client.run("followed", batch))]

    def unsettled_counts(self, now: Micros | None = None) -> list[Count]:
        client = self._ready()
        work: defaultdict[tuple[str, str, str], list[tuple[int, Micros]]] = defaultdict(list)
        more, offset = True, 0
        while more:
            more, rows = _unsettled(client.run("count_unsettled", offset, MAX_PER_SCRIPT, now=now))
            offset += MAX_PER_SCRIPT
            for id, queue, task, since, links in rows:
                work[id, queue, task].append((links, since))
        groups: defaultdict[tuple[str, str], list[Micros]] = defaultdict(list)
        for (_, queue, task), items in work.items():
            if len(items) >= min(links for links, _ in items):
                groups[queue, task].append(max(since for _, since in items))
        return [Count(queue, task, State.SCHEDULED, len(times), min(times)) for (queue, task), times in groups.items()]

    def retry_fresh(self, ids: Sequence[str], now: Micros | None = None, only: Collection[State] = ()) -> list[Changed]:
        return transitions.change(self._ready(), Transition.RETRY, ids, now, only, fresh=True)


def kept_outcomes(client: Client, parents: Sequence[str]) -> tuple[KeptOutcome, ...]:
    """Return the kept outcomes of those of these jobs that have one, in order."""
    return tuple(
        KeptOutcome(canonical_id(id), *outcome)
        for batch in batched(map(compact_id, parents), _KEPT_PER_SCRIPT)
        for id, outcome in _kept(client.run("kept_outcomes", batch))
    )
