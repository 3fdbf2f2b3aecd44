"""The operations of `RedisStore` for dependencies and sequences."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Sequence

from msgspec import msgpack

from rota._utils.clock import Micros
from rota.model import Count, JobRow, KeptOutcome, Link, State, Waiting
from rota.model.workflows import VERSION_LINK, SequencePosition, SequenceSample, version_link
from rota.stores.redis.client import MAX_PER_SCRIPT
from rota.stores.redis.dependencies import links as workflows
from rota.stores.redis.dependencies.links import read_counters
from rota.stores.redis.feature import RedisFeature
from rota.stores.redis.records import canonical_id, compact_id

_unsettled = msgpack.Decoder(tuple[bool, list[tuple[str, str, str, Micros, int]]]).decode
_followers = msgpack.Decoder(tuple[int, str | None, list[tuple[str, str]]]).decode
_sample = msgpack.Decoder(SequenceSample).decode
_position: Callable[[bytes], SequencePosition | None] = msgpack.Decoder(SequencePosition | None).decode


class RedisDependencies(RedisFeature):
    def links(self, job: str, limit: int, name: str | None = None, after: tuple[str, int] | None = None) -> list[Link]:
        if name == VERSION_LINK:
            return [version_link(job, row.version) for row in self.get([job]) if row.version is not None]
        return workflows.links(self._ready(), job, limit, name, after)

    def followers(self, parent: str, limit: int, after: str | None = None) -> list[str]:
        client = self._ready()
        key = client.key(f"followers:{compact_id(parent)}")
        found: list[str] = []
        while len(found) < limit:
            last = found[-1] if found else after
            # A member of the sorted set is a follower's id, of 32 characters, and then a link's field. A follower with several
            # links to this parent has several members. Start after all members of `last`.
            start = b"-" if last is None else b"(%b\xff" % compact_id(last).encode()  # no link's field has this byte
            members = client.send(b"ZRANGEBYLEX", key, start, b"+", b"LIMIT", b"0", b"%d" % (limit - len(found)))
            assert isinstance(members, list)
            if not members:
                break
            found += dict.fromkeys(canonical_id(member[:32].decode()) for member in members)
        return found

    def waiting(self, ids: Sequence[str], name: str | None = None) -> dict[str, Waiting]:
        client = self._ready()
        found = {}
        for id, counters in zip(ids, read_counters(client, ids), strict=True):
            # Without `name`, the links of all names count.
            chosen = [counts for link_name, counts in counters.items() if name in (None, link_name)]
            total = sum(counts.get("total", 0) for counts in chosen)
            succeeded = sum(counts.get("succeeded", 0) for counts in chosen)
            failed = sum(counts.get("failed", 0) for counts in chosen)
            if total:
                found[id] = Waiting(total, succeeded, failed, total - succeeded - failed)
        return found

    def blocking_halted(self, limit: int) -> list[str]:
        client = self._ready()
        ids: set[str] = set()
        cursor = "0"
        while True:
            cursor, found = msgpack.decode(client.run("blocking_halted", cursor), type=tuple[str, list[str]])
            ids.update(found)
            if cursor == "0":
                return [canonical_id(id) for id in sorted(ids)[:limit]]

    def halted_job(self, sequence: str) -> JobRow | None:
        first = workflows.first_in_sequence(self._ready(), sequence)
        return next((row for row in self.get(first) if row.halted), None)

    def sequence_backlogs(self, limit: int) -> SequenceSample:
        return _sample(self._ready().run("sequence_backlogs", limit))

    def sequence_position(self, job: str) -> SequencePosition | None:
        return _position(self._ready().run("sequence_position", compact_id(job)))

    def kept_outcome(self, parent: str) -> KeptOutcome | None:
        kept = workflows.kept_outcomes(self._ready(), [parent])
        return kept[0] if kept else None

    def followed(self, ids: Sequence[str]) -> list[str]:
        return self._select("followed", ids)

    def unfinished_followers(self, ids: Sequence[str], limit: int) -> list[tuple[str, str]]:
        client = self._ready()
        rest = [compact_id(id) for id in ids]
        found: list[tuple[str, str]] = []
        after = None
        while rest and len(found) < limit:
            done, after, links = _followers(client.run("unfinished_followers", rest[:MAX_PER_SCRIPT], after, MAX_PER_SCRIPT))
            del rest[:done]
            found += links
        return [(canonical_id(parent), canonical_id(follower)) for parent, follower in found[:limit]]

    def unsettled_counts(self, now: Micros | None = None) -> list[Count]:
        client = self._ready()
        # The script returns one row for each item of work that `promote` has yet to do on a job, such as counting a link.
        # `since` is the time from which the item has been pending. `needed` is how many items it takes to queue or cancel the
        # job: 1 if this item alone is enough, and otherwise the number of links that the job waits for.
        items_by_job: defaultdict[tuple[str, str, str], list[tuple[int, Micros]]] = defaultdict(list)
        more, offset = True, 0
        while more:
            more, rows = _unsettled(client.run("count_unsettled", offset, MAX_PER_SCRIPT, now=now))
            offset += MAX_PER_SCRIPT
            for id, queue, task, since, needed in rows:
                items_by_job[id, queue, task].append((needed, since))
        # By queue and task, one time for each job that has enough items: the `since` of the job's latest item.
        ready_since: defaultdict[tuple[str, str], list[Micros]] = defaultdict(list)
        for (_, queue, task), items in items_by_job.items():
            fewest_needed = min(needed for needed, _ in items)
            if len(items) >= fewest_needed:
                ready_since[queue, task].append(max(since for _, since in items))
        return [Count(queue, task, State.SCHEDULED, len(times), min(times)) for (queue, task), times in ready_since.items()]
